"""Plays an OAuth server: writes keys.json, and token for a user, and answers each POST with that token.

Usage: jwt.py FOLDER USER PORT
"""

import base64
import json
import subprocess
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*args, given=b""):
    return subprocess.run(["openssl", *args], input=given, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=True).stdout


folder, user, port = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3])
key = folder / "key.pem"
openssl("genrsa", "-out", str(key), "2048")
modulus = bytes.fromhex(openssl("rsa", "-in", str(key), "-noout", "-modulus").decode().strip().partition("=")[2])
public = {"kty": "RSA", "kid": "1", "use": "sig", "alg": "RS256", "n": encoded(modulus), "e": "AQAB"}
(folder / "keys.json").write_text(json.dumps({"keys": [public]}))

now = int(time.time())
claims = {"sub": user, "aud": "cairn", "scope": "kafka", "iat": now, "exp": now + 3600}
signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1", "typ": "JWT"}, claims))
token = signed + "." + encoded(openssl("dgst", "-sha256", "-sign", str(key), given=signed.encode()))
(folder / "token").write_text(token)


class Answer(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.dumps({"access_token": token, "token_type": "Bearer", "expires_in": 3600, "scope": "kafka"}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


HTTPServer(("127.0.0.1", port), Answer).serve_forever()
