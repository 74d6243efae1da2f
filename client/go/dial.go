package quorum

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // Makes the health checks that ServiceConfig asks for.
	"google.golang.org/grpc/keepalive"
)

// ServiceConfig makes gRPC distribute calls over the nodes that serve, and repeat reads that fail.
// gRPC never repeats a call that changes something. The file is a copy of
// client/service_config.json.
//
//go:embed service_config.json
var ServiceConfig string

// Dial returns a connection to all nodes. Their addresses are given as "HOST:PORT,HOST:PORT". gRPC
// for Go has no target with several addresses, so Dial adds one. An entry "dns:///NAME:PORT"
// stands for all addresses of the name, which is looked up every second after a connection has
// failed. A name without that prefix leads to only one of its addresses.
//
// The options are [WithTLS], [WithTLSDir], [WithTLSConfig], [WithTLSServerName], [WithToken],
// [WithTokenFile], [WithTokenFunc], [WithDirect] and those of gRPC, which replace those of Dial.
// Dial fails if it cannot use one of the files.
//
// A seed with an invalid port counts as a node that is down. [Connect] and Dial fail at once if all
// seeds have one, unless an option of gRPC is set, which may be a dialer.
//
// The connection obeys HTTPS_PROXY, also without TLS. NO_PROXY must match each node's address,
// including those that Connect discovers. For a "dns:///" name, it must match the resolved IP
// addresses, not the name. [grpc.WithNoProxy] turns the proxy off.
//
// For single records that need more than 15 s on a slow link, raise the Timeout of
// [grpc.WithKeepaliveParams], and that of [ProducerOptions].
func Dial(nodes string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	list, err := parseNodes(nodes, options)
	if err != nil {
		return nil, err
	}
	connection, _, err := dial(list, options)
	return connection, err
}

// parseNodes takes an invalid port for a node that is down, unless no node is left. gRPC would
// report no error for such a list, and try to connect endlessly.
func parseNodes(nodes string, options []grpc.DialOption) (nodeList, error) {
	list := nodeList{lookUp: net.DefaultResolver.LookupHost}
	// An option of gRPC may be a dialer, for which any text can be a port.
	usable := slices.ContainsFunc(options, func(o grpc.DialOption) bool {
		_, own := o.(option)
		return !own && o != grpc.EmptyDialOption{}
	})
	for _, node := range strings.Split(nodes, ",") {
		node = strings.TrimSpace(node)
		address := strings.TrimPrefix(node, "dns:///")
		_, port, err := net.SplitHostPort(address)
		if err != nil || port == "" {
			return list, fmt.Errorf("quorum: %q in the list of nodes is no address; use HOST:PORT", node)
		}
		usable = usable || isPort(port)
		if address == node {
			list.single = append(list.single, address)
		} else {
			list.names = append(list.names, address)
		}
	}
	if !usable {
		return list, fmt.Errorf("quorum: the list of nodes %q has no valid port; use HOST:PORT", nodes)
	}
	return list, nil
}

func isPort(text string) bool {
	number, err := net.LookupPort("tcp", text)
	return err == nil && number != 0
}

// dial also returns the source of the token, or nil.
func dial(list nodeList, options []grpc.DialOption) (*grpc.ClientConn, *tokenSource, error) {
	if slices.Contains(options, nil) {
		return nil, nil, errors.New("quorum: an option is nil; leave it out")
	}
	s := settingsOf(options)
	own, token, err := securityOptions(s)
	if err != nil {
		return nil, nil, err
	}
	config := ServiceConfig
	if list.pool != nil {
		config = balancedConfig()
	}
	if s.direct {
		own = append(own, grpc.WithDisableHealthCheck())
	}
	list.nameHosts = s.usesTLS()
	// By default, gRPC tries an address that was dead for long only every two minutes.
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig}
	reconnect.Backoff.MaxDelay = time.Second
	reconnect.MinConnectTimeout = 20 * time.Second
	own = append(own,
		grpc.WithResolvers(list),
		grpc.WithConnectParams(reconnect),
		grpc.WithDefaultServiceConfig(config),
		// If a node hangs, calls to it fail after 15 seconds, so that they can go to another node.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: 10 * time.Second, Timeout: 5 * time.Second,
		}),
	)
	connection, err := grpc.NewClient("quorum:///nodes", append(own, options...)...)
	return connection, token, err
}

func securityOptions(s settings) ([]grpc.DialOption, *tokenSource, error) {
	if !s.usesTLS() {
		if s.token != nil || s.serverName != "" {
			return nil, nil, fmt.Errorf("quorum: %s needs WithTLS, WithTLSDir or WithTLSConfig",
				cmp.Or(s.tokenOption, "WithTLSServerName"))
		}
		return []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, nil, nil
	}
	transport, err := newReloadingTLS(s)
	if err != nil {
		return nil, nil, err
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(transport)}
	if s.token == nil {
		return options, nil, nil
	}
	token, err := newTokenSource(s.token)
	if err != nil {
		return nil, nil, fmt.Errorf("quorum: %s: %w", s.tokenOption, err)
	}
	return append(options,
		grpc.WithPerRPCCredentials(token),
		grpc.WithChainUnaryInterceptor(token.interceptCall),
		grpc.WithChainStreamInterceptor(token.interceptStream),
	), token, nil
}
