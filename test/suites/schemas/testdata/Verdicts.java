import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Prints Avro's verdict on each line of input: a reader's schema, a tab and a writer's schema. */
public class Verdicts {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split("\t")).forEach(pair ->
            System.out.println(SchemaCompatibility.checkReaderWriterCompatibility(parse(pair[0]), parse(pair[1])).getType()));
    }

    static Schema parse(String text) {
        return new Schema.Parser().setValidateDefaults(false).parse(text);
    }
}
