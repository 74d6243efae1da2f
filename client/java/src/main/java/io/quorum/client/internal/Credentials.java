package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.SECONDS;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.TlsChannelCredentials;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/** Makes the channels and headers of a client. Any thread may call this class. */
public record Credentials(
    boolean tls,
    @Nullable TlsFiles files,
    @Nullable String serverName,
    @Nullable TokenSource tokens) {
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
  // A name may stand for several nodes, and the next channel must not always get the same one.
  private static final Map<String, ?> SERVICE_CONFIG =
      Map.of(
          "loadBalancingConfig", List.of(Map.of("pick_first", Map.of("shuffleAddressList", true))));
  private static final String VERSION =
      Objects.toString(Credentials.class.getPackage().getImplementationVersion(), "unknown");

  /**
   * Reads the TLS files, and so may block. An unchecked exception means that the setup is wrong.
   */
  ManagedChannel newChannel(String target) throws UnknownHostException {
    GrpcProviders.registerMissing();
    ChannelCredentials security;
    if (files != null) {
      security = files.current();
    } else {
      security = tls ? TlsChannelCredentials.create() : InsecureChannelCredentials.create();
    }
    // A pinned address keeps its name, for TLS and for proxies.
    String[] parts = target.split("@", 2);
    String address = parts[0];
    int colon = address.lastIndexOf(':');
    int port = Integer.parseInt(address.substring(colon + 1));
    String host = address.substring(0, colon);
    String authority = serverName;
    if (!Addresses.isUriHost(host)) {
      if (serverName == null && !(security instanceof InsecureChannelCredentials)) {
        throw new IllegalArgumentException(
            "Java cannot match a certificate against the name " + host + "; set tlsServerName");
      }
      authority = Objects.requireNonNullElse(serverName, address);
      // The resolver of gRPC rejects such a name.
      InetAddress[] found = InetAddress.getAllByName(host);
      host = found[ThreadLocalRandom.current().nextInt(found.length)].getHostAddress();
    }
    if (parts.length > 1) {
      authority = Objects.requireNonNullElse(serverName, address);
      host = parts[1];
    }
    var builder =
        Grpc.newChannelBuilderForAddress(host, port, security)
            .userAgent("quorum-client-java/" + VERSION)
            .maxInboundMessageSize(32 << 20)
            // A node accepts one ping per 4 s.
            .keepAliveTime(15, SECONDS)
            .keepAliveTimeout(20, SECONDS)
            .proxyDetector(any -> null)
            .disableRetry()
            .disableServiceConfigLookUp()
            .defaultServiceConfig(SERVICE_CONFIG);
    if (authority != null) {
      builder.overrideAuthority(authority);
    }
    return builder.build();
  }

  void authorize(Metadata headers, Executor workers) {
    if (tokens != null) {
      headers.put(AUTHORIZATION, "Bearer " + tokens.get(workers));
    }
  }
}
