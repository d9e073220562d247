// The fleet's programs for etcd and ZooKeeper. They register as rpcx does, so that each key is an instance in Rollcall.

package main

import (
	"context"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const keyRoot = "/rpcx_path"

func keyOf(service, host string) string { return keyRoot + "/" + service + "/tcp@" + host + ":8080" }

// The buffers are small, because this process has thousands of connections.
func dialGrpc(from *net.Dialer, address string) (*grpc.ClientConn, error) {
	dial := func(ctx context.Context, to string) (net.Conn, error) { return from.DialContext(ctx, "tcp", to) }
	return grpc.NewClient("passthrough:///"+address, grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithReadBufferSize(1024), grpc.WithWriteBufferSize(1024))
}

func enableEtcdAuth(address string) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx := context.Background()
	errorOf := func(_ any, err error) error { return err }
	return errors.Join(errorOf(client.UserAdd(ctx, "root", fleetToken)), errorOf(client.RoleAdd(ctx, "root")),
		errorOf(client.UserGrantRole(ctx, "root", "root")), errorOf(client.AuthEnable(ctx)))
}

// All programs share one login, because each costs etcd a bcrypt hash.
var etcdLogin struct {
	sync.Mutex
	token string
}

func logInToEtcd(connection *grpc.ClientConn) (context.Context, error) {
	etcdLogin.Lock()
	defer etcdLogin.Unlock()
	ctx := context.Background()
	if etcdLogin.token == "" {
		response, err := pb.NewAuthClient(connection).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: fleetToken})
		if err != nil {
			return nil, err
		}
		etcdLogin.token = response.Token
	}
	return metadata.AppendToOutgoingContext(ctx, "token", etcdLogin.token), nil
}

type etcdProgram struct {
	ctx        context.Context
	connection *grpc.ClientConn
	lease      int64
	keepAlives pb.Lease_LeaseKeepAliveClient
}

func connectEtcd(from *net.Dialer, address string) (program, error) {
	connection, err := dialGrpc(from, address)
	if err != nil {
		return nil, err
	}
	ctx, err := logInToEtcd(connection)
	return &etcdProgram{ctx: ctx, connection: connection}, err
}

func (p *etcdProgram) register(service, host string) error {
	if p.lease == 0 {
		granted, err := pb.NewLeaseClient(p.connection).LeaseGrant(p.ctx, &pb.LeaseGrantRequest{TTL: 30})
		if err != nil {
			return err
		}
		p.lease = granted.ID
	}
	_, err := pb.NewKVClient(p.connection).Put(p.ctx, &pb.PutRequest{Key: []byte(keyOf(service, host)), Lease: p.lease})
	return err
}

func (p *etcdProgram) remove(service, host string) error {
	_, err := pb.NewKVClient(p.connection).DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: []byte(keyOf(service, host))})
	return err
}

func (p *etcdProgram) renew(_, _ string) (err error) {
	if p.keepAlives == nil {
		if p.keepAlives, err = pb.NewLeaseClient(p.connection).LeaseKeepAlive(p.ctx); err != nil {
			return err
		}
	}
	// Recv reports a stream that has failed.
	p.keepAlives.Send(&pb.LeaseKeepAliveRequest{ID: p.lease})
	response, err := p.keepAlives.Recv()
	if err != nil {
		p.keepAlives = nil
	} else if response.TTL <= 0 {
		return errors.New("the lease has ended")
	}
	return err
}

func (p *etcdProgram) watch(service string, saw func([]byte)) error {
	stream, err := pb.NewWatchClient(p.connection).Watch(p.ctx)
	if err != nil {
		return err
	}
	parent := keyRoot + "/" + service
	create := &pb.WatchCreateRequest{Key: []byte(parent + "/"), RangeEnd: []byte(parent + "0")}
	stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, event := range response.Events {
			saw(event.Kv.Key)
		}
	}
}

type zookeeperProgram struct {
	*zk.Conn
	session int64
}

func connectZooKeeper(from *net.Dialer, address string) (program, error) {
	// Pings follow the start of the session, so the starts must be spread over their interval.
	time.Sleep(rand.N(100 * time.Millisecond))
	dial := func(network, to string, _ time.Duration) (net.Conn, error) { return from.Dial(network, to) }
	client, _, err := zk.Connect([]string{address}, 30*time.Second, zk.WithDialer(dial),
		zk.WithLogger(log.New(io.Discard, "", 0)), zk.WithMaxConnBufferSize(1024), zk.WithMaxBufferSize(32*1024))
	if err != nil {
		return nil, err
	}
	if err = client.AddAuth("digest", []byte("fleet:"+fleetToken)); err != nil {
		client.Close()
	}
	return zookeeperProgram{client, client.SessionID()}, err
}

func (p zookeeperProgram) register(service, host string) error {
	open := zk.WorldACL(zk.PermAll)
	_, err := p.Create(keyOf(service, host), nil, zk.FlagEphemeral, open)
	if err == zk.ErrNoNode {
		// Another program may create the parents first.
		p.Create(keyRoot, nil, 0, open)
		p.Create(keyRoot+"/"+service, nil, 0, open)
		_, err = p.Create(keyOf(service, host), nil, zk.FlagEphemeral, open)
	}
	return err
}

func (p zookeeperProgram) remove(service, host string) error {
	return p.Delete(keyOf(service, host), -1)
}

// The library pings by itself, three times in a session timeout.
func (p zookeeperProgram) renew(_, _ string) error {
	if p.State() != zk.StateHasSession || p.SessionID() != p.session {
		return errors.New("the session is lost")
	}
	return nil
}

func (p zookeeperProgram) watch(service string, saw func([]byte)) error {
	for {
		children, _, changed, err := p.ChildrenW(keyRoot + "/" + service)
		if err != nil {
			return err
		}
		saw([]byte(strings.Join(children, " ")))
		<-changed
	}
}
