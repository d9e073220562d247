// etcd's client uses gRPC's round_robin policy, which a program may wrap. This wrapper keeps each client at its first
// address.
package main

import (
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/roundrobin"
	"google.golang.org/grpc/resolver"
)

func wrapRoundRobin() {
	balancer.Register(builder{balancer.Get(roundrobin.Name)})
}

type builder struct{ balancer.Builder }

func (b builder) Build(connection balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	return &firstAddress{Balancer: b.Builder.Build(connection, options)}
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
