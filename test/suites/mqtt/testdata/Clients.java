import com.hivemq.client.mqtt.MqttGlobalPublishFilter;
import com.hivemq.client.mqtt.datatypes.MqttQos;
import com.hivemq.client.mqtt.mqtt5.Mqtt5BlockingClient;
import com.hivemq.client.mqtt.mqtt5.Mqtt5Client;
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.concurrent.LinkedBlockingQueue;
import javax.net.ssl.TrustManagerFactory;
import org.eclipse.paho.client.mqttv3.MqttClient;
import org.eclipse.paho.client.mqttv3.MqttConnectOptions;

/** HiveMQ's client in MQTT 5, and Paho's in 3.1.1. Arguments: HOST PORT CA USER PASSWORD. */
public record Clients(String host, int port, String ca, String user, String password) {
    public static void main(String[] args) {
        var clients = new Clients(args[0], Integer.parseInt(args[1]), args[2], args[3], args[4]);
        try {
            clients.checkHiveMQ(false);
            clients.checkHiveMQ(true);
            clients.checkPaho("tcp");
            clients.checkPaho("ws");
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0); // persistent sessions keep the clients' threads alive
    }

    static void expect(Object got, Object want) {
        if (!got.equals(want)) throw new IllegalStateException("got " + got + ", want " + want);
    }

    Mqtt5BlockingClient hiveMQ(String id, boolean tls) throws Exception {
        var builder = Mqtt5Client.builder().identifier(id).serverHost(host).serverPort(port)
            .simpleAuth().username(user).password(password.getBytes()).applySimpleAuth();
        if (!tls) return builder.buildBlocking();
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (var file = new FileInputStream(ca)) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(file));
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        return builder.sslConfig().trustManagerFactory(trust).applySslConfig().buildBlocking();
    }

    void checkHiveMQ(boolean tls) throws Exception {
        var topic = "hivemq-" + tls;
        var reader = hiveMQ(topic, tls);
        expect(reader.connectWith().keepAlive(300).sessionExpiryInterval(600).send().getServerKeepAlive().orElse(0), 60);
        reader.subscribeWith().topicFilter(topic).qos(MqttQos.EXACTLY_ONCE).send();
        reader.disconnect();
        var writer = hiveMQ("", tls);
        writer.connect();
        for (int i = 0; i < 10; i++) {
            writer.publishWith().topic(topic).qos(MqttQos.fromCode(1 + i % 2)).responseTopic("reply/" + i).send();
        }
        reader = hiveMQ(topic, tls);
        var messages = reader.publishes(MqttGlobalPublishFilter.ALL);
        // This client disconnects if the server exceeds its Receive Maximum.
        var resumed = reader.connectWith().cleanStart(false).sessionExpiryInterval(600)
            .restrictions().receiveMaximum(2).topicAliasMaximum(4).applyRestrictions().send();
        expect(resumed.isSessionPresent(), true);
        for (int i = 0; i < 10; i++) {
            var message = messages.receive();
            expect(message.getQos().getCode(), 1 + i % 2);
            expect(message.getResponseTopic().orElseThrow().toString(), "reply/" + i);
        }
        System.out.println("ok " + topic);
    }

    void checkPaho(String scheme) throws Exception {
        String topic = "java-" + scheme, url = scheme + "://" + host + ":" + port;
        var options = new MqttConnectOptions();
        options.setUserName(user);
        options.setPassword(password.toCharArray());
        options.setCleanSession(false);
        var messages = new LinkedBlockingQueue<String>();
        var reader = new MqttClient(url, topic, null);
        reader.connect(options);
        reader.subscribe(topic, 2, (name, message) -> messages.add(message.getQos() + " " + message));
        reader.disconnect();
        var writer = new MqttClient(url, topic + "-writer", null);
        writer.connect(options);
        for (int qos = 1; qos <= 2; qos++) writer.publish(topic, "stored".getBytes(), qos, false);
        expect(reader.connectWithResult(options).getSessionPresent(), true);
        for (int qos = 1; qos <= 2; qos++) expect(messages.take(), qos + " stored");
        System.out.println("ok " + topic);
    }
}
