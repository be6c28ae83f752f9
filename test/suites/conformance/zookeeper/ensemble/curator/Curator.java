import java.net.ConnectException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryUntilElapsed;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.data.Stat;

/**
 * Checks of Curator, whose ensemble tracker replaces the addresses that it was given by those in /zookeeper/config. The
 * servers' lines name no client port, until the last check.
 */
public final class Curator {
    private static final Pattern REMOTE = Pattern.compile("remoteserver:\\S*:(\\d+)");

    private final CuratorFramework framework;
    private final String alive;
    private final long session;

    /** A client with an ephemeral of its own. */
    private Curator(String path) throws Exception {
        framework = CuratorFrameworkFactory.builder()
                .connectString(String.join(",", Ensemble.ADDRESS.values()))
                .sessionTimeoutMs(Client.SESSION_MS)
                .retryPolicy(new RetryUntilElapsed((int) Ensemble.WAIT_MS, 20))
                .authorization("digest", "super:test".getBytes())
                .build();
        framework.start();
        alive = framework.create().creatingParentsIfNeeded().withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath(path + "/alive-");
        session = framework.getZookeeperClient().getZooKeeper().getSessionId();
    }

    public static void main(String[] only) throws Exception {
        Map<String, Ensemble.Check> checks = new LinkedHashMap<>();
        checks.put("every-server-can-be-left", Curator::everyServer);
        checks.put("a-mutex-is-kept", Curator::mutex);
        checks.put("one-latch-leads", Curator::latch);
        checks.put("another-client-port-is-followed", Curator::port);
        Ensemble.run("curator", checks, only);
    }

    /** The server that the client is connected to, 0 for none. */
    private int at() throws Exception {
        Matcher m = REMOTE.matcher(framework.getZookeeperClient().getZooKeeper().toString());
        String port = m.find() ? ":" + m.group(1) : "none";
        return Ensemble.ADDRESS.entrySet().stream().filter(e -> e.getValue().endsWith(port)).mapToInt(Map.Entry::getKey).findFirst().orElse(0);
    }

    /** Kills the client's server, waits until another one serves the client in its session, and starts the server again. */
    private int leave() throws Exception {
        int left = at();
        Ensemble.order("kill", left);
        Ensemble.until("a connection to another server than " + left, () -> at() != 0 && at() != left);
        Stat stat = framework.checkExists().forPath(alive);
        Ensemble.that(stat != null && stat.getEphemeralOwner() == session, "the session has ended");
        Ensemble.order("start", left);
        Ensemble.order("await", left, "leader", "follower");
        return left;
    }

    /** Waits until the tracker knows all servers, and no others. */
    private void knowsAll() throws Exception {
        Set<String> all = new HashSet<>(Ensemble.ADDRESS.values());
        Ensemble.until("the addresses " + all, () -> {
            String known = framework.getZookeeperClient().getCurrentConnectionString();
            return new HashSet<>(List.of(known.split(","))).equals(all);
        });
    }

    private static void everyServer(String path) throws Exception {
        Curator c = new Curator(path);
        Set<Integer> left = new TreeSet<>();
        while (left.size() < Ensemble.ADDRESS.size()) {
            left.add(c.leave());
            c.knowsAll();
        }
        c.framework.close();
    }

    private static void mutex(String path) throws Exception {
        Curator holder = new Curator(path), waiter = new Curator(path);
        InterProcessMutex held = new InterProcessMutex(holder.framework, path + "/lock");
        held.acquire();
        CompletableFuture<Void> next = CompletableFuture.runAsync(() -> {
            try {
                new InterProcessMutex(waiter.framework, path + "/lock").acquire();
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        });
        Ensemble.until("a second one in the queue", () -> held.getParticipantNodes().size() == 2);
        for (int i = 0; i < 2; i++) {
            holder.leave();
            waiter.leave();
            Ensemble.that(held.isAcquiredInThisProcess() && !next.isDone(), "the mutex was lost with a server");
        }
        held.release();
        next.get(Ensemble.WAIT_MS, TimeUnit.MILLISECONDS);
        holder.framework.close();
        waiter.framework.close();
    }

    private static void latch(String path) throws Exception {
        List<Curator> clients = List.of(new Curator(path), new Curator(path));
        List<LeaderLatch> latches = new ArrayList<>();
        List<String> both = new CopyOnWriteArrayList<>();
        for (Curator c : clients) {
            latches.add(new LeaderLatch(c.framework, path + "/latch"));
        }
        for (LeaderLatch latch : latches) {
            latch.addListener(new LeaderLatchListener() {
                @Override
                public void isLeader() {
                    if (latches.stream().allMatch(LeaderLatch::hasLeadership)) {
                        both.add("both lead");
                    }
                }

                @Override
                public void notLeader() {}
            });
            latch.start();
        }
        for (int i = 0; i < 4; i++) {
            Ensemble.until("a leader", () -> latches.stream().anyMatch(LeaderLatch::hasLeadership));
            clients.get(latches.get(0).hasLeadership() ? 0 : 1).leave();
        }
        Ensemble.until("a leader", () -> latches.stream().anyMatch(LeaderLatch::hasLeadership));
        int leads = latches.get(0).hasLeadership() ? 0 : 1;
        latches.get(leads).close();
        Ensemble.until("the other one leads", latches.get(1 - leads)::hasLeadership);
        Ensemble.that(both.isEmpty(), both);
        clients.forEach(c -> c.framework.close());
    }

    private static void port(String path) throws Exception {
        Curator c = new Curator(path);
        List<String> lines = new ArrayList<>();
        for (int n : Ensemble.VOTERS) {
            lines.add(Ensemble.order("line", n, "participant"));
        }
        Ensemble.again(() -> c.framework.reconfig().joining(lines).forEnsemble());
        c.knowsAll();

        int here = c.at(), moved = Ensemble.VOTERS.stream().filter(n -> n != here).findFirst().get();
        String before = Ensemble.ADDRESS.get(moved), line = Ensemble.order("move", moved);
        Ensemble.again(() -> c.framework.reconfig().joining(line).forEnsemble());
        Ensemble.ADDRESS.put(moved, line.substring(line.indexOf(';') + 1));
        Ensemble.until("the old port is closed", () -> refuses(before));
        c.knowsAll();
        while (c.at() != moved) {
            c.leave();
        }
        c.leave(); // the server is at its new port after a restart, too
        c.framework.close();
    }

    private static boolean refuses(String address) throws Exception {
        String[] parts = address.split(":");
        try (Socket s = new Socket(parts[0], Integer.parseInt(parts[1]))) {
            return false;
        } catch (ConnectException e) {
            return true;
        }
    }
}
