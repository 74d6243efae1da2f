package io.quorum.client;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;

/** A proxy to a port on loopback. Each connection carries 0.5 Mbit/s in each direction. */
final class SlowLink implements AutoCloseable {
  static final int BYTES_PER_SECOND = 62_500;

  volatile long handshakeMs;
  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();
  private final AtomicLong bytesLeft = new AtomicLong(Long.MAX_VALUE);

  private interface Task {
    void run() throws IOException, InterruptedException;
  }

  /** New connections go to the ports in turn. */
  SlowLink(int... ports) throws IOException {
    start(() -> {
      for (int turn = 0; ; turn++) {
        Socket near = listener.accept();
        var far = new Socket(InetAddress.getLoopbackAddress(), ports[turn % ports.length]);
        sockets.addAll(List.of(near, far));
        start(() -> pump(near, far));
        start(() -> pump(far, near));
      }
    });
  }

  String address() {
    return "127.0.0.1:" + listener.getLocalPort();
  }

  /** Counts both directions, until {@link #freezeAfter}. */
  long bytesCarried() {
    return Long.MAX_VALUE - bytesLeft.get();
  }

  /** After so many more bytes, all connections stay open and carry nothing. */
  void freezeAfter(long bytes) {
    bytesLeft.set(bytes);
  }

  @Override
  public void close() throws IOException {
    listener.close();
    for (Socket socket : sockets) {
      socket.close();
    }
  }

  private void pump(Socket from, Socket to) throws IOException, InterruptedException {
    Thread.sleep(handshakeMs);
    to.setTcpNoDelay(true);
    var buffer = new byte[4096];
    for (int size; (size = from.getInputStream().read(buffer)) > 0; ) {
      if (bytesLeft.addAndGet(-size) < 0) {
        return;
      }
      to.getOutputStream().write(buffer, 0, size);
      Thread.sleep(1000L * size / BYTES_PER_SECOND);
    }
    to.shutdownOutput();
  }

  private static void start(Task task) {
    var thread =
        new Thread(() -> {
          try {
            task.run();
          } catch (IOException | InterruptedException expected) {
            // A socket was closed.
          }
        });
    thread.setDaemon(true);
    thread.start();
  }
}
