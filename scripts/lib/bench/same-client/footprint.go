// What a cluster of three costs at rest, how quickly it delivers a change, and how quickly a killed member restarts.

package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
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
	// The changes of one measurement of the delay, and those that a consumer gets before the long rest.
	measuredChanges, changesOfWork = 60, 1500
)

// What differs from one system to the next. `write` fails unless a majority has the write.
type registry struct {
	options  []string
	write    func(ctx context.Context, address string) error
	leads    func(address string, member int) bool
	register preparation
	instance string
	// The client of a provider, and of its consumer. Nil where the delay of a change is not measured.
	change preparation
	watch  watcher
}

var registries = map[string]registry{
	"rollcall": {
		write: httpWrite("PUT", "/v1/services/probe/instances/probe", instance),
		leads: func(address string, member int) bool {
			return strings.Contains(bodyOf("GET", address, "/v1/cluster"), fmt.Sprintf(`"leader":"m%d"`, member+1))
		},
		register: prepareRollcall,
		instance: "a registration with a lease",
		change:   prepareRollcall,
		watch:    watchRollcall,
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
		change:   prepareEtcd,
		watch:    watchEtcd,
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
	kills := flags.Int("rounds", 5, "how often a member is restarted")
	rest := flags.Duration("rest", 10*time.Second, "the pause before an idle measurement, and its length")
	instances := flags.Int("instances", 10_000, "instances of the later measurements")
	longRest := flags.Duration("long-rest", 3*time.Minute, "the pause before the last idle measurement; 0 for none")
	c.addFlags(flags)
	flags.Parse(args)
	c.startRegistry(flags.Arg(0))
	c.printIdle("empty, after the start", *rest, *rest)
	c.printDelay("after the start")

	var restarts []float64
	for range *kills {
		leader := c.leader()
		c.kill(leader)
		// The election is not part of the restart.
		c.untilWrite((leader+1)%3, (leader+2)%3)
		restarts = append(restarts, c.restartMs(leader))
	}
	printTimes("restart until it takes a write, empty", restarts)

	c.load(*instances)
	loaded := fmt.Sprintf("%d instances", *instances)
	c.printIdle(loaded+", just written", *rest, *rest)
	if *longRest > 0 {
		c.delaysMs(changesOfWork, 0)
		c.printIdle(fmt.Sprintf("%s, after %v", loaded, *longRest), *longRest, 2**rest)
		c.printDelay(fmt.Sprintf("after work and %v of rest", *longRest))
	}

	restarts = nil
	for range *kills {
		follower := (c.leader() + 1) % 3
		c.kill(follower)
		restarts = append(restarts, c.restartMs(follower))
	}
	printTimes("restart, "+loaded, restarts)
	fmt.Printf("  An instance is %s.\n", c.instance)
	c.killAll()
}

// startRegistry returns when each member of a new cluster has taken a write.
func (c *cluster) startRegistry(name string) {
	c.name = name
	c.registry = registries[c.name]
	if len(c.options) > 0 {
		fmt.Printf("  with %s\n", strings.Join(c.options, " "))
	}
	c.startEmpty()
	for member := range c.members {
		c.untilWrite(member)
	}
}

// restartMs starts a member that was killed, and lets it settle afterwards.
func (c *cluster) restartMs(member int) float64 {
	started := time.Now()
	c.start(member)
	defer time.Sleep(time.Second)
	return c.untilWrite(member).Sub(started).Seconds() * 1000
}

// delaysMs has the times from sending a registration to one follower until a consumer at the other follower has it.
func (c *cluster) delaysMs(count int, pause time.Duration) (delays []float64) {
	if c.watch == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	leader, run := c.leader(), fmt.Sprint(time.Now().UnixMilli())
	register, err := c.change([]string{c.address((leader + 1) % 3)}, "change", 1, run)
	c.must(err)
	arrivals := make(chan time.Time, count)
	c.must(c.watch(ctx, c.address((leader+2)%3), "watched-"+run, func() { arrivals <- time.Now() }))
	for i := range count {
		// Not in step with the timers of the server.
		time.Sleep(pause + rand.N(pause+1))
		sent := time.Now()
		c.must(register(0, i))
		select {
		case arrived := <-arrivals:
			delays = append(delays, arrived.Sub(sent).Seconds()*1000)
		case <-time.After(patience):
			c.must(fmt.Errorf("the consumer got no change within %v", patience))
		}
	}
	return delays
}

func (c *cluster) printDelay(when string) {
	printTimes("delay of a change, "+when, c.delaysMs(measuredChanges, 20*time.Millisecond))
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

func (c *cluster) printIdle(state string, rest, length time.Duration) {
	time.Sleep(rest)
	before := cpuMs(c.pids())
	time.Sleep(length)
	percent := 100 * (cpuMs(c.pids()) - before) / float64(length.Milliseconds())
	fmt.Printf("  %-48s %7.1f MiB a member (PSS)\n", "memory, "+state, c.memoryMiB())
	fmt.Printf("  %-48s %7.2f %% of a core a member\n", "idle CPU, "+state, percent/3)
}

func printTimes(what string, ms []float64) {
	if slices.Sort(ms); len(ms) > 0 {
		fmt.Printf("  %-48s %7.1f ms (median of %d, %.1f to %.1f)\n", what, ms[len(ms)/2], len(ms), ms[0], ms[len(ms)-1])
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
func zookeeperWrite(ctx context.Context, address string) error {
	client, _, err := zk.Connect([]string{address}, 4*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() {
		_, err := client.Set("/", nil, -1)
		result <- err
		client.Close()
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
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
