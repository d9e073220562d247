// Reports when etcd's client gives up a provider's lease for lack of a response. go-zero may revoke the lease
// much later: it first waits for its watch to begin, and that may hang at a failed member.
package main

import (
	"context"
	"fmt"
	"io"
	"path"
	"sync/atomic"
	"time"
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
			client.Lease = &watchedLease{Lease: client.Lease, clientID: path.Base(endpoints[0])}
		}
		return made, err
	}
}

type watchedLease struct {
	clientv3.Lease
	clientID string
	// After an error of its watch, go-zero abandons its lease and takes another. Only the newest lease counts.
	newest atomic.Int64
}

type renewals = <-chan *clientv3.LeaseKeepAliveResponse

// How long the client waits for the first response for a lease, with go-zero's options. Later it waits for a TTL.
const firstWait = 6 * time.Second

// The client begins to wait a moment before this program does.
const tolerance = 500 * time.Millisecond

// go-zero only checks whether the channel is closed, so the responses are not passed on.
func (l *watchedLease) KeepAlive(ctx context.Context, lease clientv3.LeaseID) (renewals, error) {
	responses, err := l.Lease.KeepAlive(ctx, lease)
	if err != nil {
		return responses, err
	}
	l.newest.Store(int64(lease))
	ended := make(chan *clientv3.LeaseKeepAliveResponse)
	go func() {
		deadline := time.Now().Add(firstWait)
		for response := range responses {
			deadline = time.Now().Add(time.Duration(response.TTL) * time.Second)
		}
		// Before the deadline, the channel closes only because a member has said that the lease is gone.
		if time.Until(deadline) < tolerance && l.newest.Load() == int64(lease) {
			fmt.Println("gave-up", l.clientID)
		}
		close(ended)
	}()
	return ended, nil
}
