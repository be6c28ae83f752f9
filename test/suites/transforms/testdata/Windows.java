import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * The benchmark's filter and window in Kafka Streams, with exactly-once processing and a commit every
 * second. Arguments: bootstrap server, input, output, state directory, and rocksDB or in_memory.
 */
public class Windows {
    static final ObjectMapper JSON = new ObjectMapper();

    /** An aggregate is count, minimum, maximum, sum, first and last. */
    static final Serde<double[]> AGGREGATE = Serdes.serdeFrom(
        (topic, a) -> {
            if (a == null) return null;
            ByteBuffer buffer = ByteBuffer.allocate(48);
            buffer.asDoubleBuffer().put(a);
            return buffer.array();
        },
        (topic, bytes) -> {
            if (bytes == null) return null;
            double[] a = new double[6];
            ByteBuffer.wrap(bytes).asDoubleBuffer().get(a);
            return a;
        });

    static double temperature(byte[] value) {
        try {
            return JSON.readTree(value).get("temp").asDouble();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static double[] add(String key, Double v, double[] a) {
        if (a[0] == 0) return new double[] {1, v, v, v, v, v};
        return new double[] {a[0] + 1, Math.min(a[1], v), Math.max(a[2], v), a[3] + v, a[4], v};
    }

    static String format(String key, Instant start, Instant end, double[] a) {
        var result = JSON.createObjectNode().put("key", key).put("start", start.toString()).put("end", end.toString()).put("count", (long) a[0]);
        result.putObject("temp").put("min", a[1]).put("max", a[2]).put("sum", a[3]).put("mean", a[3] / a[0]).put("first", a[4]).put("last", a[5]);
        return result.toString();
    }

    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", args[2]);
        settings.put("state.dir", args[3]);
        settings.put("default.dsl.store", args[4]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", "1000");
        settings.put("producer.transaction.timeout.ms", "60000");
        // The records are old, and the changelog must not expire while the benchmark runs.
        settings.put("windowstore.changelog.additional.retention.ms", "604800000");
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(args[1], Consumed.with(Serdes.String(), Serdes.ByteArray()))
            .mapValues(Windows::temperature)
            .filter((key, temperature) -> temperature > 20)
            .groupByKey(Grouped.with(Serdes.String(), Serdes.Double()))
            .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
            .aggregate(() -> new double[6], Windows::add, Materialized.with(Serdes.String(), AGGREGATE))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
            .toStream()
            .map((w, a) -> KeyValue.pair(w.key(), format(w.key(), w.window().startTime(), w.window().endTime(), a)))
            .to(args[2], Produced.with(Serdes.String(), Serdes.String()));
        new KafkaStreams(builder.build(), settings).start();
    }
}
