// What a cluster of three costs at rest, and how quickly it recovers when its leader is killed.

package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	probeEvery = 10 * time.Millisecond
	patience   = time.Minute
	loaders    = 50
)

// What differs from one system to the next. `write` fails unless a majority has the write.
type registry struct {
	options  []string
	write    func(ctx context.Context, address string) error
	leads    func(address string, member int) bool
	register preparation
	instance string
}

var registries = map[string]registry{
	"rollcall": {
		write: httpWrite("PUT", "/v1/services/probe/instances/probe", instance),
		leads: func(address string, member int) bool {
			return strings.Contains(bodyOf("GET", address, "/v1/cluster"), fmt.Sprintf(`"leader":"m%d"`, member+1))
		},
		register: prepareRollcall,
		instance: "a registration with a lease",
	},
	"etcd": {
		write: httpWrite("POST", "/v3/kv/put", `{"key":"cHJvYmU="}`),
		leads: func(address string, _ int) bool {
			status := bodyOf("POST", address, "/v3/maintenance/status")
			own := regexp.MustCompile(`"member_id":("\d+")`).FindStringSubmatch(status)
			return own != nil && strings.Contains(status, `"leader":`+own[1])
		},
		register: etcdClient,
		instance: "a key with its own lease",
	},
	"zookeeper": {
		write:    zookeeperWrite,
		leads:    zookeeperLeads,
		register: zookeeperClient,
		instance: fmt.Sprintf("an ephemeral node in one of %d sessions", loaders),
	},
	"consul": {
		// The multiplier is what Consul's manual advises for production. With the default, a failover takes five times as long.
		options: []string{"-hcl", "performance { raft_multiplier = 1 }", "-hcl", "autopilot { cleanup_dead_servers = false }"},
		write:   httpWrite("PUT", "/v1/kv/probe", "1"),
		leads: func(address string, _ int) bool {
			return strings.Contains(bodyOf("GET", address, "/v1/agent/self"), `"leader":"true"`)
		},
		register: consulClient,
		instance: "a catalog entry without a check",
	},
}

func footprint(args []string) {
	var c cluster
	flags := flag.NewFlagSet("footprint", flag.ExitOnError)
	kills := flags.Int("kills", 5, "how often the leader is killed")
	rest := flags.Duration("rest", 10*time.Second, "the pause before an idle measurement, and its length")
	instances := flags.Int("instances", 10_000, "instances of the second idle measurement")
	c.addFlags(flags)
	flags.Parse(args)
	c.name = flags.Arg(0)
	c.registry = registries[c.name]
	if len(c.options) > 0 {
		fmt.Printf("  with %s\n", strings.Join(c.options, " "))
	}
	c.startEmpty()
	for member := range c.members {
		c.untilWrite(member)
	}
	c.printIdle("empty", *rest)

	var failovers, restarts []float64
	for range *kills {
		leader := c.leader()
		killed := time.Now()
		c.kill(leader)
		failovers = append(failovers, c.untilWrite((leader+1)%3, (leader+2)%3).Sub(killed).Seconds()*1000)
		started := time.Now()
		c.start(leader)
		restarts = append(restarts, c.untilWrite(leader).Sub(started).Seconds()*1000)
		time.Sleep(time.Second)
	}
	printTimes("no writes after the leader is killed", failovers)
	printTimes("restart until it takes a write", restarts)

	c.load(*instances)
	c.printIdle(fmt.Sprintf("%d instances", *instances), *rest)
	fmt.Printf("  An instance is %s.\n", c.instance)
	c.killAll()
}

func (c *cluster) leader() int {
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(probeEvery) {
		for member := range c.members {
			if c.leads(c.address(member), member) {
				return member
			}
		}
	}
	c.must(fmt.Errorf("no leader within %v", patience))
	return 0
}

// untilWrite returns when the first write was acknowledged. It sends a new write to the members in turn without waiting
// for the earlier ones, so that no client's timeout or backoff is in the result.
func (c *cluster) untilWrite(members ...int) time.Time {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	written := make(chan time.Time)
	for i := 0; ; i++ {
		go func() {
			if c.write(ctx, c.address(members[i%len(members)])) == nil {
				select {
				case written <- time.Now():
				case <-ctx.Done():
				}
			}
		}()
		select {
		case at := <-written:
			return at
		case <-ctx.Done():
			c.must(fmt.Errorf("no write within %v", patience))
		case <-time.After(probeEvery):
		}
	}
}

func (c *cluster) load(instances int) {
	register, err := c.register([]string{c.address(0), c.address(1), c.address(2)}, "register", loaders, "footprint")
	c.must(err)
	var group sync.WaitGroup
	for worker := range loaders {
		group.Go(func() {
			for i := 0; i*loaders+worker < instances; i++ {
				c.must(register(worker, i))
			}
		})
	}
	group.Wait()
}

func (c *cluster) printIdle(state string, rest time.Duration) {
	time.Sleep(rest)
	before := cpuMs(c.pids())
	time.Sleep(rest)
	percent := 100 * (cpuMs(c.pids()) - before) / float64(rest.Milliseconds())
	fmt.Printf("  %-38s %7.1f MiB a member (PSS)\n", "memory, "+state, c.memoryMiB())
	fmt.Printf("  %-38s %7.2f %% of a core a member\n", "idle CPU, "+state, percent/3)
}

func printTimes(what string, ms []float64) {
	if slices.Sort(ms); len(ms) > 0 {
		fmt.Printf("  %-38s %7.0f ms (median of %d, %.0f to %.0f)\n", what, ms[len(ms)/2], len(ms), ms[0], ms[len(ms)-1])
	}
}

func call(ctx context.Context, method, address, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return "", fmt.Errorf("%s %s", response.Status, text)
	}
	return string(text), err
}

// bodyOf is empty if the request fails.
func bodyOf(method, address, path string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	body, _ := call(ctx, method, address, path, "")
	return body
}

func httpWrite(method, path, body string) func(context.Context, string) error {
	return func(ctx context.Context, address string) error {
		_, err := call(ctx, method, address, path, body)
		return err
	}
}

// ZooKeeper closes all connections during an election, and the client would pause for a second. So each write has its
// own session.
func zookeeperWrite(_ context.Context, address string) error {
	client, _, err := zk.Connect([]string{address}, 4*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return err
	}
	_, err = client.Set("/", nil, -1)
	go client.Close()
	return err
}

func zookeeperLeads(address string, _ int) bool {
	connection, err := net.Dial("tcp", address)
	if err != nil {
		return false
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(time.Second))
	io.WriteString(connection, "srvr")
	status, _ := io.ReadAll(connection)
	return strings.Contains(string(status), "Mode: leader")
}
