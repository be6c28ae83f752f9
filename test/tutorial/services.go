package tutorial

// ServiceSettings returns the lines of cairn.toml that enable MQTT, the schema registry and a
// floating address.
func ServiceSettings(floating string) string {
	return "mqtt-listen = [\":1883\"]\nschema-registry-listen = \":8081\"\nfloating-ip = \"" + floating + "\"\n"
}

// Services is a shell script with which a suite tries an installed node that has ServiceSettings. A
// device publishes a reading at the floating address, and a share group's worker stores it as Avro.
// The script needs cairn, curl and mosquitto_pub, the address in FLOATING, and the registry's URL in
// REGISTRY. It passes CURL_LOGIN and MQTT_LOGIN to those clients.
const Services = `
echo '{"type":"record","name":"Reading","fields":[{"name":"celsius","type":"double"}]}' >reading.avsc
cairn schema create readings-value reading.avsc
curl -fsS --noproxy '*' $CURL_LOGIN "$REGISTRY/schemas/ids/1" | grep celsius
mosquitto_pub -h "$FLOATING" -p 1883 $MQTT_LOGIN -q 1 -t boiler -m '{"celsius": 61.5}'
cairn group reset workers --share --topic mqtt --to start
cairn consume mqtt --share workers --max 1 --idle 60s --exec 'cairn produce readings --schema readings-value'
cairn consume readings --to-end --decode --format 'decoded %v\n'
`

// ServicesOutput is the last line that Services prints.
const ServicesOutput = `decoded {"celsius":61.5}`

// ServicesReady is a shell script that succeeds once the node is ready for Services.
const ServicesReady = `cairn topic describe mqtt; curl -fsS -m 10 --noproxy '*' $CURL_LOGIN "$REGISTRY/subjects"`
