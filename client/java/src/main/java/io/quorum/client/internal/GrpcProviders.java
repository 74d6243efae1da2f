package io.quorum.client.internal;

import io.grpc.LoadBalancerProvider;
import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import java.lang.System.Logger.Level;

/**
 * Repairs gRPC in a shaded jar. Several jars of gRPC list their providers in files of the same name
 * under META-INF/services, and maven-shade-plugin keeps only one of each by default.
 */
final class GrpcProviders {
  private GrpcProviders() {}

  /** Adds only missing providers, so that those of the user win. Any thread may call this. */
  static synchronized void registerMissing() {
    try {
      var balancers = LoadBalancerRegistry.getDefaultRegistry();
      if (balancers.getProvider("pick_first") == null) {
        balancers.register(
            create("io.grpc.internal.PickFirstLoadBalancerProvider", LoadBalancerProvider.class));
      }
      var resolvers = NameResolverRegistry.getDefaultRegistry();
      if (resolvers.getProviderForScheme("dns") == null) {
        resolvers.register(
            create("io.grpc.internal.DnsNameResolverProvider", NameResolverProvider.class));
      }
    } catch (ReflectiveOperationException | LinkageError e) {
      // The user's version of gRPC may work without this. Otherwise the channel names the problem.
      Log.write(Level.DEBUG, "cannot register the default providers of gRPC", e);
    }
  }

  private static <T> T create(String name, Class<T> type) throws ReflectiveOperationException {
    return Class.forName(name).asSubclass(type).getConstructor().newInstance();
  }
}
