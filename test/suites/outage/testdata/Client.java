import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Usage: Client PROPERTIES TOPIC GROUP. The type app in apps_test.go describes the output. */
public class Client {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        settings.put("group.id", args[2]);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(args[1]));
        for (int round = 0; round < 6000; round++) {
            String now = Long.toString(System.currentTimeMillis());
            for (int partition = 0; partition < 3; partition++) {
                producer.send(new ProducerRecord<>(args[1], partition, null, now), (written, error) -> {
                    if (error == null) {
                        System.out.println("write " + written.partition() + " " + now);
                    }
                });
            }
            Thread.sleep(80);
            consumer.poll(Duration.ofMillis(20)).forEach(r -> System.out.println("read " + r.partition() + " " + r.value()));
        }
    }
}
