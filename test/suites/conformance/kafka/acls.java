import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;

/** Puts the steps of aclsteps to Kafka's StandardAuthorizer and prints those whose answers differ. */
class Acls {
	record Client(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
		public String listenerName() { return "SASL_PLAINTEXT"; }
		public SecurityProtocol securityProtocol() { return SecurityProtocol.SASL_PLAINTEXT; }
		public int requestType() { return 0; }
		public int requestVersion() { return 0; }
		public String clientId() { return ""; }
		public int correlationId() { return 0; }
	}

	static StandardAuthorizer authorizer;
	static Map<String, StandardAcl> acls = new HashMap<>();

	public static void main(String[] args) throws Exception {
		int steps = 0, answers = 0, differ = 0;
		for (String line : Files.readAllLines(Path.of(args[0]), StandardCharsets.UTF_8)) {
			String[] step = line.split("\t", -1);
			String answer = take(step);
			steps++;
			if (answer == null) continue;
			answers++;
			if (answer.equals(step[step.length - 1])) continue;
			if (++differ <= 20) System.out.println("step " + steps + ": " + line + ": Kafka says " + answer);
		}
		System.out.println(steps + " steps with " + answers + " answers, " + differ + " differ");
		System.exit(differ == 0 && answers > steps / 3 ? 0 : 1);
	}

	/** Takes a step, and returns Kafka's answer if it is a question. */
	static String take(String[] s) throws Exception {
		switch (s[0]) {
		case "config":
			StandardAuthorizer next = new StandardAuthorizer();
			next.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
			next.configure(Map.of("super.users", s[1], "allow.everyone.if.no.acl.found", s[2], "node.id", "1"));
			acls.forEach((id, acl) -> next.addAcl(uuid(id), acl));
			next.completeInitialLoad();
			authorizer = next;
			return null;
		case "add":
			acls.put(s[1], new StandardAcl(ResourceType.valueOf(s[2]), s[4], PatternType.valueOf(s[3]), s[5], s[6], AclOperation.valueOf(s[7]), AclPermissionType.valueOf(s[8])));
			authorizer.addAcl(uuid(s[1]), acls.get(s[1]));
			return null;
		case "remove":
			acls.remove(s[1]);
			authorizer.removeAcl(uuid(s[1]));
			return null;
		case "list":
			AclBindingFilter filter = new AclBindingFilter(new ResourcePatternFilter(ResourceType.valueOf(s[1]), orNull(s[3]), PatternType.valueOf(s[2])),
				new AccessControlEntryFilter(orNull(s[4]), orNull(s[5]), AclOperation.valueOf(s[6]), AclPermissionType.valueOf(s[7])));
			Map<StandardAcl, String> ids = acls.entrySet().stream().collect(Collectors.toMap(Map.Entry::getValue, Map.Entry::getKey));
			return StreamSupport.stream(authorizer.acls(filter).spliterator(), false).map(b -> Integer.valueOf(ids.get(StandardAcl.fromAclBinding(b))))
				.sorted().map(String::valueOf).collect(Collectors.joining(" "));
		case "any":
			return said(authorizer.authorizeByResourceType(client(s), AclOperation.valueOf(s[3]), ResourceType.valueOf(s[4])));
		case "may":
			ResourcePattern resource = new ResourcePattern(ResourceType.valueOf(s[4]), s[5], PatternType.LITERAL);
			return said(authorizer.authorize(client(s), List.of(new Action(AclOperation.valueOf(s[3]), resource, 1, true, true))).get(0));
		}
		throw new IllegalArgumentException(s[0]);
	}

	static Uuid uuid(String id) { return new Uuid(7, Long.parseLong(id)); }

	static String orNull(String text) { return text.equals("null") ? null : text; }

	static Client client(String[] s) throws Exception {
		return new Client(new KafkaPrincipal("User", s[1].substring("User:".length())), InetAddress.getByName(s[2]));
	}

	static String said(AuthorizationResult result) { return String.valueOf(result == AuthorizationResult.ALLOWED); }
}
