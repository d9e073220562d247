// go-zero does not expose its etcd client. That client uses gRPC's round_robin policy, which a program may wrap. This
// wrapper keeps each client at its first address, and reports when a provider gives up its lease.
package main

import (
	"fmt"
	"path"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/roundrobin"
	"google.golang.org/grpc/resolver"
)

func wrapRoundRobin() {
	balancer.Register(builder{balancer.Get(roundrobin.Name)})
}

type builder struct{ balancer.Builder }

func (b builder) Build(connection balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	watched := &watchedConnection{ClientConn: connection, id: path.Base(options.Target.Endpoint())}
	return &firstAddress{Balancer: b.Builder.Build(watched, options)}
}

// Every minute, the client replaces its endpoints with the members' own addresses. It would then bypass the harness'
// balancer: no fault would reach it, and a killed provider would keep renewing its lease.
type firstAddress struct {
	balancer.Balancer
	first *resolver.State
}

func (f *firstAddress) UpdateClientConnState(state balancer.ClientConnState) error {
	if f.first == nil {
		f.first = &state.ResolverState
	}
	state.ResolverState = *f.first
	return f.Balancer.UpdateClientConnState(state)
}

type watchedConnection struct {
	balancer.ClientConn
	id string
	// gRPC picks again for each retry of a call, but a lease is given up only once.
	hasLease atomic.Bool
}

func (c *watchedConnection) UpdateState(state balancer.State) {
	state.Picker = watchedPicker{state.Picker, c}
	c.ClientConn.UpdateState(state)
}

type watchedPicker struct {
	balancer.Picker
	connection *watchedConnection
}

func (p watchedPicker) Pick(call balancer.PickInfo) (balancer.PickResult, error) {
	switch path.Base(call.FullMethodName) {
	case "LeaseGrant":
		p.connection.hasLease.Store(true)
	case "LeaseRevoke":
		if p.connection.hasLease.Swap(false) {
			fmt.Println("gave-up", p.connection.id)
		}
	}
	return p.Picker.Pick(call)
}
