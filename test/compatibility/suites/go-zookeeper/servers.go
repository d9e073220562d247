// Takes the place of server_help_test.go in go-zookeeper, which starts servers of ZooKeeper.

package zk

import (
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"
)

// For tests that write the configuration of ZooKeeper, which are left out.
const (
	_testConfigName   = ""
	_testMyIDFileName = ""
)

func TestMain(m *testing.M) {
	flag.Parse()
	flag.Set("test.skip", "^("+os.Getenv("LEFT_OUT")+")$")
	flag.Set("test.timeout", "10m")
	os.Exit(m.Run())
}

type runningServer struct{ address string }

func (s runningServer) Start() error { return s.control("start") }
func (s runningServer) Stop() error  { return s.control("stop") }

func (s runningServer) control(action string) error {
	response, err := http.Get(os.Getenv("CONTROL") + "/" + action + "/" + s.address)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func (s runningServer) isLeader() bool {
	connection, err := net.Dial("tcp", s.address)
	if err != nil {
		return false
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(10 * time.Second))
	connection.Write([]byte("srvr"))
	status, _ := io.ReadAll(connection)
	return strings.Contains(string(status), "Mode: leader")
}

type TestServer struct {
	Port int
	Srv  runningServer
}

type TestCluster struct {
	Config  ServerConfig
	Servers []TestServer
}

func StartTestCluster(t *testing.T, size int, _, _ io.Writer) (*TestCluster, error) {
	cluster := &TestCluster{}
	for _, address := range strings.Split(os.Getenv("ADDRESSES"), ",") {
		_, port, _ := strings.Cut(address, ":")
		number, err := strconv.Atoi(port)
		requireNoErrorf(t, err)
		cluster.Servers = append(cluster.Servers, TestServer{number, runningServer{address}})
	}
	requireNoErrorf(t, cluster.StartAllServers())
	client, _, err := cluster.ConnectAll()
	requireNoErrorf(t, err)
	defer client.Close()
	removeChildren(client, "/")
	cluster.putLeaderLast()
	cluster.Servers = cluster.Servers[:size]
	return cluster, nil
}

// A new ZooKeeper cluster usually elects a server with a high id. One test relies on that: it restarts the first server,
// and expects the others to take its client at once. During an election they refuse, as ZooKeeper's servers do.
func (tc *TestCluster) putLeaderLast() {
	last := len(tc.Servers) - 1
	for i, server := range tc.Servers[:last] {
		if server.Srv.isLeader() {
			tc.Servers[i], tc.Servers[last] = tc.Servers[last], server
			return
		}
	}
}

// Every test expects an empty server.
func removeChildren(client *Conn, parent string) {
	children, _, _ := client.Children(parent)
	for _, child := range children {
		node := path.Join(parent, child)
		removeChildren(client, node)
		client.Delete(node, -1)
	}
}

// The next test uses the same servers.
func (tc *TestCluster) Stop() error { return nil }

func (tc *TestCluster) Connect(i int) (*Conn, <-chan Event, error) {
	return Connect([]string{tc.Servers[i].Srv.address}, 15*time.Second)
}

// A session must survive a thousand writes of another one, also on a busy machine.
func (tc *TestCluster) ConnectAll() (*Conn, <-chan Event, error) {
	return tc.ConnectAllTimeout(2 * time.Minute)
}

func (tc *TestCluster) ConnectAllTimeout(timeout time.Duration) (*Conn, <-chan Event, error) {
	return tc.ConnectWithOptions(timeout)
}

func (tc *TestCluster) ConnectWithOptions(timeout time.Duration, options ...connOption) (*Conn, <-chan Event, error) {
	var addresses []string
	for _, server := range tc.Servers {
		addresses = append(addresses, server.Srv.address)
	}
	return Connect(addresses, timeout, options...)
}

func (tc *TestCluster) StartServer(address string) { runningServer{address}.Start() }
func (tc *TestCluster) StopServer(address string)  { runningServer{address}.Stop() }

func (tc *TestCluster) StartAllServers() error { return tc.all(runningServer.Start) }
func (tc *TestCluster) StopAllServers() error  { return tc.all(runningServer.Stop) }

func (tc *TestCluster) all(do func(runningServer) error) error {
	for _, server := range tc.Servers {
		if err := do(server.Srv); err != nil {
			return fmt.Errorf("%s: %w", server.Srv.address, err)
		}
	}
	return nil
}

func requireNoErrorf(t *testing.T, err error, message ...interface{}) {
	t.Helper()
	if err != nil {
		t.Fatal(append(message, err)...)
	}
}
