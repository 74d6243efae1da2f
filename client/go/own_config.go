package quorum

// A program's grpc.WithDefaultServiceConfig replaces the library's config, and with it the
// nodeBalancer. Other balancers send calls to every address that they get. So the resolver gets a
// discovered address only after it has led to the client's cluster, on a connection of its own.

import (
	"context"
	"errors"
	"slices"
	"sync"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

// addressFilter passes the checked ones among the discovered addresses on to the resolver.
type addressFilter struct {
	client *Client
	// Those of Connect.
	options []grpc.DialOption
	to      *discoveredNodes

	mutex sync.Mutex
	// Each address that the cluster names, with the function that ends its check.
	named   map[string]context.CancelFunc
	checked []string
}

func (f *addressFilter) set(addresses []string) {
	// A node that has not read the catalog yet names nobody.
	if len(addresses) == 0 {
		return
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	for address, stop := range f.named {
		if !slices.Contains(addresses, address) {
			stop()
			delete(f.named, address)
			f.checked = slices.DeleteFunc(f.checked, func(a string) bool { return a == address })
		}
	}
	f.to.set(slices.Clone(f.checked))
	for _, address := range addresses {
		if f.named[address] == nil {
			ctx, stop := context.WithCancel(f.client.life)
			f.named[address] = stop
			f.client.spawn(func() { f.check(ctx, address) })
		}
	}
}

// check asks the address until it leads to the client's cluster, or the context ends.
func (f *addressFilter) check(ctx context.Context, address string) {
	connection, err := Dial(address, f.options...)
	for err != nil {
		// A file of the credentials may be missing for a moment.
		if !sleep(ctx, backoffMax) {
			return
		}
		connection, err = Dial(address, f.options...)
	}
	defer func() { _ = connection.Close() }()
	stub, warned := pb.NewAdminServiceClient(connection), false
	for failures := 0; ; failures++ {
		answer, err := f.client.nodes.describe(ctx, stub, failures)
		if err == nil {
			err = f.client.nodes.admit(answer)
		}
		if err == nil {
			f.pass(ctx, address)
			return
		}
		pause := backoffAfter(failures, &Error{})
		if errors.Is(err, errOtherCluster) {
			if !warned {
				f.client.warnOfOtherCluster(address, err)
			}
			pause, warned = refreshInterval, true
		}
		if !sleep(ctx, pause) {
			return
		}
	}
}

func (f *addressFilter) pass(ctx context.Context, address string) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	// The context ends under the mutex when the cluster no longer names the address.
	if ctx.Err() == nil {
		f.checked = append(f.checked, address)
		f.to.set(slices.Clone(f.checked))
	}
}
