import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;

/** Prints each line of input, which is a schema, as a Java client sends it to a registry. */
public class Printed {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line ->
            System.out.println(new Schema.Parser().setValidateDefaults(false).parse(line)));
    }
}
