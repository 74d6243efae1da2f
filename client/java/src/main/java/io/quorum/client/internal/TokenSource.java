package io.quorum.client.internal;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.System.Logger.Level;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/** A bearer token that may change. Any thread may call this class. */
public final class TokenSource {
  private static final long REFRESH_MS = 60_000;
  // The largest token that fits into the headers of a request.
  private static final int BYTES_MAX = 16 << 10;
  private static final Pattern TOKEN = Pattern.compile("[!-~]{1," + BYTES_MAX + "}");

  private final String option;
  private final Supplier<String> supplier;
  private volatile String token;
  private volatile long loadedAt = Time.now();
  // At most one reload runs, also if the supplier hangs.
  private CompletableFuture<?> reloading = CompletableFuture.completedFuture(true);

  private TokenSource(String option, Supplier<String> supplier) {
    this.option = option;
    this.supplier = supplier;
    token = load();
  }

  public static TokenSource ofSupplier(Supplier<String> supplier) {
    return new TokenSource("token", supplier);
  }

  public static TokenSource ofFile(Path file) {
    return new TokenSource(
        "tokenFile " + file,
        () -> {
          try (InputStream in = Files.newInputStream(file)) {
            return new String(in.readNBytes(2 * BYTES_MAX), US_ASCII);
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        });
  }

  /** Never blocks. An old token is replaced in the background. */
  String get(Executor workers) {
    if (Time.now() - loadedAt >= REFRESH_MS) {
      var _ = reload(workers);
    }
    return token;
  }

  synchronized CompletableFuture<?> reload(Executor workers) {
    if (reloading.isDone()) {
      loadedAt = Time.now();
      reloading = CompletableFuture.runAsync(this::replace, workers);
    }
    return reloading;
  }

  synchronized boolean isReloading() {
    return !reloading.isDone();
  }

  private void replace() {
    try {
      token = load();
    } catch (IllegalArgumentException e) {
      Log.write(Level.WARNING, "keeping the previous token: " + e.getMessage());
    }
  }

  private String load() {
    String text;
    try {
      text = Objects.toString(supplier.get(), "").strip();
    } catch (RuntimeException e) {
      throw new IllegalArgumentException(option + " cannot be read: " + e.getMessage(), e);
    }
    if (!TOKEN.matcher(text).matches()) {
      throw new IllegalArgumentException(
          option + " must be one line of at most 16 KiB of ASCII, without spaces");
    }
    return text;
  }
}
