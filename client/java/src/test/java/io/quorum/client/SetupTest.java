package io.quorum.client;

import static java.util.Objects.requireNonNull;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import io.grpc.Status;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Class paths and host names that plain gRPC cannot use. The names are in src/test/hosts. */
class SetupTest {
  private ScriptedNode node;

  /** The user's resolver, built for another version of gRPC. */
  private static final class BrokenResolver extends NameResolverProvider {
    private final boolean failsLate;

    BrokenResolver(boolean failsLate) {
      this.failsLate = failsLate;
    }

    @Override
    public NameResolver newNameResolver(URI target, NameResolver.Args arguments) {
      if (!failsLate) {
        throw new NoSuchMethodError("old");
      }
      return new NameResolver() {
        @Override
        public String getServiceAuthority() {
          return "localhost";
        }

        @Override
        public void start(Listener2 listener) {
          throw new NoSuchMethodError("old");
        }

        @Override
        public void shutdown() {}
      };
    }

    @Override
    public String getDefaultScheme() {
      return "dns";
    }

    @Override
    protected boolean isAvailable() {
      return true;
    }

    @Override
    protected int priority() {
      return 6;
    }
  }

  @BeforeEach
  void start() throws IOException {
    node = new ScriptedNode();
  }

  @AfterEach
  void stop() {
    node.close();
  }

  @Test
  void providersThatShadedJarLosesAreRestored() {
    var balancers = LoadBalancerRegistry.getDefaultRegistry();
    var resolvers = NameResolverRegistry.getDefaultRegistry();
    var balancer = requireNonNull(balancers.getProvider("pick_first"));
    var resolver = resolvers.getProviderForScheme("dns");
    patient(node.address()).connect().close();
    assertSame(balancer, balancers.getProvider("pick_first"));
    assertSame(resolver, resolvers.getProviderForScheme("dns"));
    balancers.deregister(balancer);
    resolvers.deregister(resolver);
    try {
      patient(node.address()).connect().close();
    } finally {
      balancers.register(balancer);
      resolvers.register(resolver);
    }
  }

  @Test
  void hostsThatUriRejectsWork() {
    for (String host : List.of("quorum_1", "-quorum", "quorum.1a")) {
      patient(host + ":" + node.port()).connect().close();
    }
  }

  @Test
  void suchHostNeedsServerNameForTls() {
    failsAtOnce(patient("quorum_1:" + node.port()).tls(true), "set tlsServerName");
  }

  @Test
  void mixedVersionsOfGrpcFailAtOnce() {
    for (boolean late : List.of(false, true)) {
      var resolver = new BrokenResolver(late);
      NameResolverRegistry.getDefaultRegistry().register(resolver);
      try {
        failsAtOnce(patient(node.address()), "NoSuchMethodError: old; check");
      } finally {
        NameResolverRegistry.getDefaultRegistry().deregister(resolver);
      }
    }
  }

  @Test
  void addressThatMayWorkLaterIsRetried() {
    for (String seeds : List.of("absent_1:1", "quorum_1:1," + node.address())) {
      var builder = QuorumClient.builder(seeds).timeout(Duration.ofSeconds(1));
      var refused = assertThrows(RefusedException.class, builder.tls(seeds.contains(","))::connect);
      assertTrue(refused.code() != Status.Code.FAILED_PRECONDITION, refused.toString());
    }
  }

  private static QuorumClient.Builder patient(String address) {
    return QuorumClient.builder(address).timeout(Duration.ofDays(1));
  }

  private static void failsAtOnce(QuorumClient.Builder builder, String advice) {
    var refused = assertThrows(RefusedException.class, builder::connect);
    assertEquals(Status.Code.FAILED_PRECONDITION, refused.code());
    assertTrue(refused.toString().contains(advice), refused.toString());
  }
}
