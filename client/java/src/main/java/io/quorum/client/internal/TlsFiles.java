package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.io.IOException;
import java.io.InputStream;
import java.lang.System.Logger.Level;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.Certificate;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The PEM files of a directory, which may be replaced. Any thread may call this class. */
public final class TlsFiles {
  private static final String CA = "ca.crt";
  private static final String CHAIN = "tls.crt";
  private static final String KEY = "tls.key";
  private static final int BYTES_MAX = 4 << 20;

  private final Path directory;
  // The last valid content, by file name.
  private Map<String, ByteString> files = Map.of();
  private ChannelCredentials credentials;

  public TlsFiles(Path directory) {
    this.directory = directory;
    credentials = load();
  }

  /** Reads the files again, and so may block. */
  synchronized ChannelCredentials current() {
    try {
      credentials = load();
    } catch (IllegalArgumentException e) {
      Log.write(Level.WARNING, "keeping the previous certificates: " + e.getMessage());
    }
    return credentials;
  }

  private ChannelCredentials load() {
    try {
      Map<String, ByteString> found = read();
      ChannelCredentials parsed = parse(found);
      files = found;
      return parsed;
    } catch (IOException | GeneralSecurityException e) {
      throw new IllegalArgumentException("tlsDir " + directory + ": " + e.getMessage(), e);
    }
  }

  private Map<String, ByteString> read() throws IOException {
    var found = new HashMap<String, ByteString>();
    for (String name : List.of(CA, CHAIN, KEY)) {
      Path file = directory.resolve(name);
      // A file that vanishes must neither make the client anonymous, nor let it trust other CAs.
      if (files.containsKey(name) || Files.exists(file, LinkOption.NOFOLLOW_LINKS)) {
        try (InputStream in = Files.newInputStream(file)) {
          found.put(name, ByteString.copyFrom(in.readNBytes(BYTES_MAX)));
        } catch (IOException e) {
          throw new IOException(name + " cannot be read: " + e, e);
        }
      }
    }
    return found;
  }

  private static ChannelCredentials parse(Map<String, ByteString> found)
      throws IOException, GeneralSecurityException {
    ByteString ca = found.get(CA);
    ByteString chain = found.get(CHAIN);
    ByteString key = found.get(KEY);
    if (found.isEmpty() || (chain == null) != (key == null)) {
      throw new GeneralSecurityException("expected ca.crt, or tls.crt and tls.key, or all three");
    }
    TlsChannelCredentials.Builder builder = TlsChannelCredentials.newBuilder();
    if (ca != null) {
      builder.trustManager(Certificates.toPem(Certificates.read(CA, ca, true)).newInput());
    }
    if (chain != null && key != null) {
      List<Certificate> own = Certificates.read(CHAIN, chain, false);
      ByteString pkcs8 = PrivateKeys.toPkcs8(key, own.get(0).getPublicKey());
      builder.keyManager(Certificates.toPem(own).newInput(), pkcs8.newInput());
    }
    return builder.build();
  }
}
