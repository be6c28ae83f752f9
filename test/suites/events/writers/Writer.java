// Appends conditionally with Kafka's Java client. writers_test.go describes the protocol.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.common.serialization.StringSerializer;

public class Writer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "linger.ms", 0);
        var producers = new HashMap<String, KafkaProducer<String, String>>();
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] f = line.split(" ", -1);
            var record = new ProducerRecord<>(args[1], f[1], f[2]);
            record.headers().add("cairn-id", f[2].getBytes(StandardCharsets.UTF_8));
            record.headers().add("cairn-after", f[3].getBytes(StandardCharsets.UTF_8));
            producers.computeIfAbsent(f[0], name -> new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()))
                .send(record, (stored, e) -> System.out.println(f[0] + " "
                    + (e == null ? "ok" : e instanceof PolicyViolationException ? "refused" : "unknown " + e.toString().replace('\n', ' '))));
        }
    }
}
