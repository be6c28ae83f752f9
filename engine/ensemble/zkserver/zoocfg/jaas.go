package zoocfg

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"cairn/platform/plaintext"
)

// jaasKey is the JVM property that names the JAAS file.
const jaasKey = "java.security.auth.login.config"

// jaas reads the DIGEST-MD5 users from the server's section of the JAAS file
// (ServerCnxnFactory.configureSaslLogin).
func (l *loader) jaas(section, superPassword string) {
	file := l.c.Properties[jaasKey]
	if file == "" {
		return
	}
	if section == "" {
		section = "Server"
	}
	text, err := l.src.ReadFile(strings.TrimPrefix(file, "="))
	if err != nil {
		l.fatal("-D"+jaasKey, "%v", err)
		return
	}
	text = plaintext.Decode(text)
	modules, err := parseJAAS(string(text), section)
	if err != nil {
		l.fatal("-D"+jaasKey, "%s: %v", file, err)
		return
	}
	if len(modules) == 0 {
		l.warn("%s has no section named %s, so it defines no users", file, section)
	}
	if !utf8.Valid(text) {
		l.warn("%s is not valid UTF-8, so user names and passwords that are not ASCII will not match: save the file as UTF-8", file)
	}
	for _, m := range modules {
		if !strings.HasSuffix(m.class, ".DigestLoginModule") {
			l.fatal("-D"+jaasKey, "login module %s in section %s is not supported: use %sDigestLoginModule", m.class, section, providerPackage)
			continue
		}
		for name, password := range m.options {
			if user, ok := strings.CutPrefix(name, "user_"); ok {
				if l.c.Security.Passwords == nil {
					l.c.Security.Passwords = map[string]string{}
				}
				l.c.Security.Passwords[user] = password
				if first, _ := utf8.DecodeRuneInString(password); strings.ContainsRune("'‘’‚“”„", first) {
					l.warn(`%s: the password of user %s starts with the character %c, which counts as part of the password: enclose passwords in straight double quotes (")`, file, user, first)
				}
			}
		}
	}
	if _, ok := l.c.Security.Passwords["super"]; ok && superPassword != "" {
		l.c.Security.Passwords["super"] = superPassword
	}
}

// jaasModule is one login module of a section.
type jaasModule struct {
	class   string
	options map[string]string
}

// parseJAAS returns the login modules of one section (sun.security.provider.ConfigFile):
//
//	Section {
//	    class flag name=value name="value";
//	};
//
// Errors never quote values, which may be passwords.
func parseJAAS(text, section string) (found []jaasModule, err error) {
	t := &jaasText{rest: strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)}
	for {
		name := t.next()
		if name == "" {
			return found, t.err
		}
		if t.next() != "{" {
			return nil, t.fail("{ after the section name")
		}
		for {
			class := t.next()
			if class == "}" {
				break
			}
			m := jaasModule{class: class, options: map[string]string{}}
			if flag := strings.ToLower(t.next()); flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional" {
				return nil, t.fail("required, requisite, sufficient or optional after the module's class")
			}
			for option := t.next(); option != ";"; option = t.next() {
				if option == "" || t.next() != "=" {
					return nil, t.fail("name=value or ; in a module")
				}
				m.options[option] = t.next()
			}
			if name == section {
				found = append(found, m)
			}
		}
		if t.next() != ";" {
			return nil, t.fail("; after the section's }")
		}
	}
}

// jaasText is a tokenizer for a JAAS file. It returns an empty token at the end of the text.
type jaasText struct {
	rest string
	line int
	err  error
}

func (t *jaasText) fail(wanted string) error {
	if t.err == nil {
		t.err = fmt.Errorf("line %d: expected %s", t.line+1, wanted)
	}
	return t.err
}

func (t *jaasText) skip(n int) string {
	text := t.rest[:n]
	t.line += strings.Count(text, "\n")
	t.rest = t.rest[n:]
	return text
}

// until returns the number of bytes up to and including the next occurrence of the given delimiter.
// If the delimiter does not occur, it returns the number of remaining bytes.
func (t *jaasText) until(end string) int {
	if i := strings.Index(t.rest, end); i >= 0 {
		return i + len(end)
	}
	return len(t.rest)
}

// jaasSpace separates tokens. It includes the no-break space, which text copied from a web page
// contains, the byte-order mark of a concatenated file, and the end-of-file mark of DOS.
const jaasSpace = " \t\n\f\v\u00a0\ufeff\x1a"

func (t *jaasText) next() string {
	for {
		t.skip(len(t.rest) - len(strings.TrimLeft(t.rest, jaasSpace)))
		switch {
		case strings.HasPrefix(t.rest, "//"), strings.HasPrefix(t.rest, "#"):
			t.skip(t.until("\n"))
		case strings.HasPrefix(t.rest, "/*"):
			t.skip(t.until("*/"))
		case t.rest == "":
			return ""
		case strings.ContainsRune("{}=;", rune(t.rest[0])):
			return t.skip(1)
		case t.rest[0] == '"':
			return t.quoted()
		default:
			if i := strings.IndexAny(t.rest, jaasSpace+`{}=;"`); i > 0 {
				return t.skip(i)
			}
			return t.skip(len(t.rest))
		}
	}
}

// quoted reads a quoted string, in which a backslash escapes the next character.
func (t *jaasText) quoted() string {
	var b strings.Builder
	for i := 1; i < len(t.rest) && t.rest[i] != '\n'; i++ {
		switch t.rest[i] {
		case '"':
			t.skip(i + 1)
			return b.String()
		case '\\':
			i++
			if i == len(t.rest) {
				continue
			}
		}
		b.WriteByte(t.rest[i])
	}
	_ = t.fail("a closing quote")
	t.rest = ""
	return ""
}
