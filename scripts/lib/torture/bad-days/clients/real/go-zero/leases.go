// Reports when etcd's client stops renewing a provider's lease. go-zero's own reaction, to revoke the lease, can come
// much later: it first waits for its watch to begin, and that may hang at a failed member.
package main

import (
	"context"
	"fmt"
	"io"
	"path"
	_ "unsafe" // for go:linkname

	clientv3 "go.etcd.io/etcd/client/v3"
)

// go-zero does not expose its etcd clients, and the variable through which it makes them is in an internal package.
// There, the result has a larger interface type. So pass it on as it is, and call none of its methods.
//
//go:linkname newClient github.com/zeromicro/go-zero/core/discov/internal.NewClient
var newClient func(endpoints []string) (io.Closer, error)

func watchLeases() {
	dial := newClient
	newClient = func(endpoints []string) (io.Closer, error) {
		made, err := dial(endpoints)
		if err == nil {
			client := any(made).(*clientv3.Client)
			client.Lease = watchedLease{client.Lease, path.Base(endpoints[0])}
		}
		return made, err
	}
}

type watchedLease struct {
	clientv3.Lease
	clientID string
}

type renewals = <-chan *clientv3.LeaseKeepAliveResponse

// The client closes the channel when it gives up. This passes on only that, which is all that go-zero looks at.
func (l watchedLease) KeepAlive(ctx context.Context, lease clientv3.LeaseID) (renewals, error) {
	responses, err := l.Lease.KeepAlive(ctx, lease)
	if err != nil {
		return responses, err
	}
	ended := make(chan *clientv3.LeaseKeepAliveResponse)
	go func() {
		for range responses {
		}
		fmt.Println("gave-up", l.clientID)
		close(ended)
	}()
	return ended, nil
}
