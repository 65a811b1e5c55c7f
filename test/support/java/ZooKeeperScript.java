import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.zookeeper.*;
import org.apache.zookeeper.data.*;

/** Talks to a ZooKeeper service by Apache's own client and prints the answers, the same for every service that is right. */
public final class ZooKeeperScript {
  interface Step { Object run() throws Exception; }

  static final BlockingQueue<String> events = new LinkedBlockingQueue<>();
  static final List<ACL> OPEN = ZooDefs.Ids.OPEN_ACL_UNSAFE;

  static ZooKeeper connect(String address) throws Exception {
    CountDownLatch connected = new CountDownLatch(1);
    ZooKeeper zk = new ZooKeeper(address, 60_000, event -> {
      if (event.getState() == Watcher.Event.KeeperState.SyncConnected) connected.countDown();
    });
    if (!connected.await(60, TimeUnit.SECONDS)) throw new AssertionError("no connection to " + address);
    return zk;
  }

  /** A line to the service that can be cut: the client comes back by itself. */
  static final class Line {
    final ServerSocket server = new ServerSocket(0, 10, InetAddress.getLoopbackAddress());
    final List<Socket> open = Collections.synchronizedList(new ArrayList<>());

    Line(String address) throws IOException {
      int colon = address.lastIndexOf(':');
      start(() -> {
        for (;;) {
          Socket client = server.accept();
          Socket service = new Socket(address.substring(0, colon), Integer.parseInt(address.substring(colon + 1)));
          open.addAll(List.of(client, service));
          start(() -> { client.getInputStream().transferTo(service.getOutputStream()); service.close(); return null; });
          start(() -> { service.getInputStream().transferTo(client.getOutputStream()); client.close(); return null; });
        }
      });
    }

    static void start(Callable<Void> work) {
      Thread thread = new Thread(() -> { try { work.call(); } catch (Exception closed) { /* the line was cut */ } });
      thread.setDaemon(true);
      thread.start();
    }

    String address() { return "127.0.0.1:" + server.getLocalPort(); }

    void cut() throws IOException { for (Socket socket : List.copyOf(open)) socket.close(); open.clear(); }
  }

  /** Transaction numbers and times differ; their relations do not. */
  static String show(Object value) {
    if (value instanceof byte[]) return '"' + new String((byte[]) value) + '"';
    if (value instanceof Stat) {
      Stat s = (Stat) value;
      return "stat" + List.of(s.getVersion(), s.getCversion(), s.getAversion(), s.getDataLength(), s.getNumChildren(),
          s.getMzxid() > s.getCzxid(), s.getPzxid() > s.getCzxid(), s.getEphemeralOwner() != 0);
    }
    if (value instanceof List) {
      List<String> parts = new ArrayList<>();
      for (Object item : (List<?>) value) parts.add(show(item));
      return parts.toString();
    }
    if (value instanceof ClientInfo) return ((ClientInfo) value).getAuthScheme() + "=" + ((ClientInfo) value).getUser();
    if (value instanceof OpResult.CreateResult) return "created " + ((OpResult.CreateResult) value).getPath() + " " + show(((OpResult.CreateResult) value).getStat());
    if (value instanceof OpResult.SetDataResult) return "set " + show(((OpResult.SetDataResult) value).getStat());
    if (value instanceof OpResult.GetDataResult) return "data " + show(((OpResult.GetDataResult) value).getData());
    if (value instanceof OpResult.GetChildrenResult) return "children " + sorted(((OpResult.GetChildrenResult) value).getChildren());
    if (value instanceof OpResult.ErrorResult) return "error " + ((OpResult.ErrorResult) value).getErr();
    if (value instanceof OpResult) return "done " + ((OpResult) value).getType();
    return String.valueOf(value);
  }

  static List<String> sorted(List<String> names) { List<String> copy = new ArrayList<>(names); Collections.sort(copy); return copy; }

  static void step(String name, Step step) throws Exception {
    String outcome;
    try { outcome = show(step.run()); } catch (KeeperException refusal) { outcome = refusal.code() + " " + refusal.getPath(); }
    System.out.println(name + ": " + outcome);
  }

  static void expect(String name, int count) throws Exception {
    List<String> came = new ArrayList<>();
    while (came.size() < count) {
      String event = events.poll(60, TimeUnit.SECONDS);
      if (event == null) break;
      came.add(event);
    }
    System.out.println(name + ": " + came);
  }

  static void untilGone(ZooKeeper zk, String path) throws Exception {
    long deadline = System.currentTimeMillis() + 60_000;
    while (zk.exists(path, false) != null && System.currentTimeMillis() < deadline) Thread.sleep(20);
    step("gone by itself", () -> zk.exists(path, false));
  }

  public static void main(String[] args) throws Exception {
    Line line = new Line(args[0]);
    ZooKeeper zk = connect(line.address());
    ZooKeeper other = connect(args[0]);
    Watcher watcher = event -> { if (event.getPath() != null && event.getType() != Watcher.Event.EventType.PersistentWatchRemoved) events.add(event.getType() + " " + event.getPath()); };

    Stat stat = new Stat();
    step("create", () -> List.of(zk.create("/j", "1".getBytes(), OPEN, CreateMode.PERSISTENT, stat), stat));
    step("container", () -> List.of(zk.create("/j/box", null, OPEN, CreateMode.CONTAINER, stat), stat));
    String sequence = zk.create("/j/s-", null, OPEN, CreateMode.EPHEMERAL_SEQUENTIAL);
    step("sequence", () -> sequence);
    step("no data", () -> zk.getData("/j/box", false, null) == null);
    step("ephemerals", () -> zk.getEphemerals());
    step("ephemerals elsewhere", () -> zk.getEphemerals("/other"));
    step("all below", () -> zk.getAllChildrenNumber("/j"));
    step("who am I", () -> zk.whoAmI());
    zk.addAuthInfo("digest", "anna:secret".getBytes());
    step("who am I now", () -> zk.whoAmI());
    step("acl", () -> zk.setACL("/j/box", ZooDefs.Ids.CREATOR_ALL_ACL, 0));
    step("acl of a wrong version", () -> zk.setACL("/j/box", OPEN, 0));
    step("refused", () -> other.getChildren("/j/box", false));
    step("configuration", () -> zk.getConfig(false, null));

    step("multi", () -> zk.multi(List.of(
        Op.create("/jm", "1".getBytes(), OPEN, CreateMode.PERSISTENT), Op.setData("/jm", "2".getBytes(), 0), Op.check("/jm", 1),
        Op.create("/jm/s-", null, OPEN, CreateMode.PERSISTENT_SEQUENTIAL), Op.create("/jm/x", null, OPEN, CreateMode.CONTAINER), Op.delete("/jm/x", -1))));
    step("several reads", () -> zk.multi(List.of(Op.getData("/jm"), Op.getChildren("/jm"), Op.getData("/none"), Op.getData("/j/box"))));
    try {
      zk.multi(List.of(Op.delete("/jm/s-0000000000", -1), Op.delete("/none", -1), Op.delete("/jm", -1)));
    } catch (KeeperException refusal) {
      System.out.println("multi that fails: " + refusal.code() + " " + show(refusal.getResults()));
    }

    zk.addWatch("/j", watcher, AddWatchMode.PERSISTENT);
    other.setData("/j", null, -1);
    other.setData("/j", null, -1);
    other.create("/j/child", null, OPEN, CreateMode.PERSISTENT);
    other.setData("/j/child", null, -1);
    expect("persistent", 3);
    zk.removeAllWatches("/j", Watcher.WatcherType.Any, false);
    zk.addWatch("/j", watcher, AddWatchMode.PERSISTENT_RECURSIVE);
    other.setData("/j/child", null, -1);
    other.delete("/j/child", -1);
    other.create("/j/again", null, OPEN, CreateMode.PERSISTENT);
    expect("recursive", 3);
    step("remove watches", () -> { zk.removeAllWatches("/j", Watcher.WatcherType.Any, false); return "done"; });
    step("remove none", () -> { zk.removeAllWatches("/j", Watcher.WatcherType.Any, false); return "done"; });

    // watches outlive a connection, and changes of the meantime are told
    zk.getData("/jm", watcher, null);
    zk.getChildren("/jm", watcher);
    zk.exists("/jlater", watcher);
    zk.exists("/j", watcher);
    line.cut();
    other.setData("/jm", null, -1);
    other.create("/jlater", null, OPEN, CreateMode.PERSISTENT);
    TreeSet<String> came = new TreeSet<>();
    for (int count = 0; count < 2; count++) came.add(String.valueOf(events.poll(60, TimeUnit.SECONDS)));
    System.out.println("after a lost connection: " + came);
    other.setData("/j", null, -1);
    other.create("/jm/new", null, OPEN, CreateMode.PERSISTENT);
    expect("watches that are set again", 2);
    step("same session", () -> zk.getEphemerals());

    // The service deletes these znodes at a time of its own, so they come after all counts and watches of /j.
    zk.create("/j/box/one", null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
    step("time to live", () -> List.of(zk.create("/j/short", null, OPEN, CreateMode.PERSISTENT_WITH_TTL, stat, 100), stat));
    untilGone(zk, "/j/short");
    step("box with a child", () -> zk.exists("/j/box", false));
    zk.delete("/j/box/one", -1);
    untilGone(zk, "/j/box");
    other.exists(sequence, watcher);
    zk.close();
    expect("its session ended", 1);
    other.close();
  }
}
