// What a running fleet costs: instances that renew at their clients' pace, watchers, and a few changes.
//
//	load fleet [OPTIONS] SERVER PROTOCOL
//
// Each instance and each watcher is a program with its own address and connection, and sends a token.

package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	fleetToken    = "5f0c1d52-7a39-4e86-9b14-c2d8e6a07f31" // Consul wants a UUID.
	fleetServices = 200
	changeEvery   = 200 * time.Millisecond
	// The instance of a change is removed after this many later ones have registered, if its watchers have seen it.
	changesKept = 10
	// A change is late if it needs longer than lateAfter. The wait ends before the TTL of its instance.
	lateAfter, awaitedFor = 2 * time.Second, 27 * time.Second
)

// A program is one client of a registry.
type program interface {
	register(service, host string) error
	remove(service, host string) error
	renew(service, host string) error
	// watch calls `saw` with each list or change, which has the hosts as text. It returns when it fails.
	watch(service string, saw func(text []byte)) error
}

type connector func(from *net.Dialer, address string) (program, error)

var fleetProtocols = map[string]struct {
	connect    connector
	renewEvery time.Duration
	isPolled   bool // The consumers' interval decides the delay of a change.
}{
	"native":    {connectNative, 10 * time.Second, false},
	"etcd":      {connectEtcd, 10 * time.Second, false},
	"zookeeper": {connectZooKeeper, 10 * time.Second, false},
	"consul":    {connectConsul, 10 * time.Second, false},
	"nacos":     {connectNacos, 5 * time.Second, false},
	"eureka":    {connectEureka, 30 * time.Second, true},
}

type measuredChange struct {
	sentAt     time.Time
	responseMs float64 // infinite until the response
	unseen     int     // by how many watchers
}

type runningFleet struct {
	cluster
	protocol           string
	watchersPerChange  int // 0 if they poll
	programs, renewals atomic.Int64
	isMeasuring        atomic.Bool

	lock     sync.Mutex
	changes  map[string]*measuredChange // by host
	delaysMs []float64
	failures []error
}

func fleet(args []string) {
	f := &runningFleet{changes: map[string]*measuredChange{}}
	flags := flag.NewFlagSet("fleet", flag.ExitOnError)
	instances := flags.Int("instances", 10_000, "instances")
	watchers := flags.Int("watchers", 1_000, "watchers, rounded up to the same number for each service")
	length := flags.Duration("length", 30*time.Second, "of the warm-up, and of the measurement")
	f.addFlags(flags)
	flags.Parse(args)
	f.name, f.protocol = flags.Arg(0), flags.Arg(1)
	f.startWithTokens()

	perService := (*watchers + fleetServices - 1) / fleetServices
	if !fleetProtocols[f.protocol].isPolled {
		f.watchersPerChange = perService
	}
	inParallel(*instances, f.provide)
	inParallel(perService*fleetServices, f.consume)
	go f.change()
	time.Sleep(*length)

	f.isMeasuring.Store(true)
	cpu, flushes, renewals := cpuMs(f.pids()), diskFlushes(f.folder), f.renewals.Load()
	time.Sleep(*length)
	f.isMeasuring.Store(false)
	cpu, flushes, renewals = cpuMs(f.pids())-cpu, diskFlushes(f.folder)-flushes, f.renewals.Load()-renewals
	time.Sleep(lateAfter)
	for end := time.Now().Add(awaitedFor); f.missing() > 0 && time.Now().Before(end); {
		time.Sleep(changeEvery)
	}
	missing := f.missing()

	f.lock.Lock()
	slices.Sort(f.delaysMs)
	seconds := length.Seconds()
	syncs, delay := "unknown", "by polls"
	if flushes > 0 {
		syncs = fmt.Sprintf("%.0f", flushes/seconds/3)
	}
	if !fleetProtocols[f.protocol].isPolled {
		delay = f.delay(missing)
	}
	fmt.Printf("%-10s %-10s %10.0f %7.1f %% %12.2f ms %5.0f MiB %8s   %s\n", f.protocol, f.name,
		float64(renewals)/seconds, cpu/seconds/30, cpu/float64(renewals), f.memoryMiB(), syncs, delay)
	f.killAll()
	// A renewal that hangs reports no error, and makes the server look cheap. Their times are random.
	due := float64(*instances) * seconds / fleetProtocols[f.protocol].renewEvery.Seconds()
	if renewals == 0 || float64(renewals) < due-4*math.Sqrt(due) {
		fmt.Printf("  limit: %d of about %.0f renewals succeeded\n", renewals, due)
	}
	if len(f.failures) > 0 {
		fmt.Printf("  limit: %d failures. The first: %.200v\n", len(f.failures), f.failures[0])
	}
	f.judgeChanges(missing)
}

// missing counts each change once for each watcher that has not seen it.
func (f *runningFleet) missing() (count int) {
	f.lock.Lock()
	defer f.lock.Unlock()
	for _, change := range f.changes {
		count += change.unseen
	}
	return count
}

// A missing change is lost, unless a broken watch or an overloaded server can explain it.
func (f *runningFleet) judgeChanges(missing int) {
	seen := len(f.delaysMs)
	inTime, _ := slices.BinarySearch(f.delaysMs, float64(lateAfter.Milliseconds()))
	if inTime < seen {
		fmt.Printf("  limit: %d of %d deliveries of a change were late, the slowest after %.0f ms\n", seen-inTime, seen+missing, f.delaysMs[seen-1])
	}
	if missing == 0 {
		return
	}
	isOverloaded := f.slowestMs() > float64(awaitedFor.Milliseconds()/3)
	if len(f.failures) == 0 && !isOverloaded {
		exitWrong("%d of %d deliveries of a change were lost", missing, seen+missing)
	}
	fmt.Printf("  limit: %d of %d deliveries of a change did not arrive within %v\n", missing, seen+missing, awaitedFor)
}

// slowestMs is the longest time until a change had its response, or reached a watcher.
func (f *runningFleet) slowestMs() (ms float64) {
	for _, change := range f.changes {
		ms = max(ms, change.responseMs)
	}
	for _, delayMs := range f.delaysMs {
		ms = max(ms, delayMs)
	}
	return ms
}

func (f *runningFleet) delay(missing int) string {
	count := len(f.delaysMs)
	if missing > 0 || count == 0 {
		return "unknown"
	}
	return fmt.Sprintf("%.1f ms, %.0f ms", f.delaysMs[count/2], f.delaysMs[count*99/100])
}

func (f *runningFleet) startWithTokens() {
	f.registry = registries[f.name]
	switch f.name {
	case "rollcall":
		file := f.folder + "/tokens.json"
		const tokens = `{"tokens":[{"name":"fleet","sha256":"%x","grants":{"read":["services","keys"],"write":["services","keys"]}}]}`
		f.must(os.WriteFile(file, fmt.Appendf(nil, tokens, sha256.Sum256([]byte(fleetToken))), 0o600))
		f.options, f.write = []string{"--auth-tokens-file", file}, httpWrite("GET", "/readyz", "")
		if f.protocol != "native" && f.protocol != "eureka" {
			f.gateways = []string{f.protocol}
		}
	case "consul":
		const acl = `primary_datacenter = "dc1", acl { enabled = true, default_policy = "deny", tokens { master = %[1]q, agent = %[1]q } }`
		f.options = append(f.options, "-hcl", fmt.Sprintf(acl, fleetToken))
		f.write = httpWrite("PUT", "/v1/kv/probe?token="+fleetToken, "1")
	}
	f.startEmpty()
	for member := range f.members {
		f.untilWrite(member)
	}
	if f.name == "etcd" {
		f.must(enableEtcdAuth(f.address(0)))
	}
}

func (f *runningFleet) connect() (client program) {
	n := f.programs.Add(1)
	f.must(retried(func() (err error) {
		client, err = fleetProtocols[f.protocol].connect(ownAddress(n), f.addresses(f.protocol)[n%3])
		return err
	}))
	return client
}

// ownAddress connects from the n-th address of the loopback network.
func ownAddress(n int64) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, byte(1+n>>16), byte(n>>8), byte(n))}}
}

func serviceOf(i int) string { return "s" + strconv.Itoa(i%fleetServices) }

func (f *runningFleet) provide(i int) {
	f.keepRegistered(f.connect(), serviceOf(i), fmt.Sprintf("host-%d.test", i))
}

func (f *runningFleet) keepRegistered(client program, service, host string) {
	f.must(retried(func() error { return client.register(service, host) }))
	go func() {
		every := fleetProtocols[f.protocol].renewEvery
		time.Sleep(rand.N(every))
		for ticks := time.Tick(every); ; <-ticks {
			if err := client.renew(service, host); err == nil {
				f.renewals.Add(1)
			} else if f.isMeasuring.Load() {
				f.note(err)
			}
		}
	}()
}

var changedHost = regexp.MustCompile(`new-\d+\.test`)

func (f *runningFleet) consume(i int) {
	client, seen := f.connect(), map[string]bool{}
	saw := func(text []byte) {
		now := time.Now()
		f.lock.Lock()
		defer f.lock.Unlock()
		for _, host := range changedHost.FindAll(text, -1) {
			change, isMeasured := f.changes[string(host)]
			// The event of its expiry names the host too, and is no delivery.
			if isMeasured && !seen[string(host)] && now.Sub(change.sentAt) < awaitedFor {
				seen[string(host)] = true
				change.unseen--
				f.delaysMs = append(f.delaysMs, now.Sub(change.sentAt).Seconds()*1000)
			}
		}
	}
	go func() {
		for {
			err := client.watch(serviceOf(i), saw)
			time.Sleep(time.Second)
			// A change may have been sent during the pause, or still be on its way after the measurement.
			if f.isMeasuring.Load() || f.missing() > 0 {
				f.note(err)
			}
		}
	}()
}

// change registers and removes instances in turn, at all members. The delay is measured for the registrations.
func (f *runningFleet) change() {
	clients := []program{f.connect(), f.connect(), f.connect()}
	for i, client := range clients {
		f.keepRegistered(client, "deployer", fmt.Sprintf("deployer-%d.test", i))
	}
	hostOf := func(i int) string { return fmt.Sprintf("new-%d.test", i) }
	for i, ticks := 0, time.Tick(changeEvery); ; i++ {
		<-ticks
		// Not in step with the timers of the server.
		time.Sleep(rand.N(changeEvery / 2))
		err := f.measured(hostOf(i), func() error { return clients[i%3].register(serviceOf(i), hostOf(i)) })
		<-ticks
		if old := i - changesKept; old >= 0 && err == nil && !f.isAwaited(hostOf(old)) {
			if err := clients[old%3].remove(serviceOf(old), hostOf(old)); err != nil && f.isMeasuring.Load() {
				f.note(err)
			}
		}
	}
}

// measured sends a registration. During the measurement, the watchers of its service must then see the host.
func (f *runningFleet) measured(host string, register func() error) error {
	if !f.isMeasuring.Load() {
		return register()
	}
	change := &measuredChange{sentAt: time.Now(), responseMs: math.Inf(1), unseen: f.watchersPerChange}
	f.lock.Lock()
	f.changes[host] = change
	f.lock.Unlock()
	err := register()
	f.lock.Lock()
	defer f.lock.Unlock()
	change.responseMs = time.Since(change.sentAt).Seconds() * 1000
	if err != nil {
		delete(f.changes, host)
		f.failures = append(f.failures, err)
	}
	return err
}

// A watcher that gets whole lists would never see a late change whose instance has been removed.
func (f *runningFleet) isAwaited(host string) bool {
	f.lock.Lock()
	defer f.lock.Unlock()
	change, isMeasured := f.changes[host]
	return isMeasured && change.unseen > 0
}

func (f *runningFleet) note(failure error) {
	f.lock.Lock()
	defer f.lock.Unlock()
	f.failures = append(f.failures, failure)
}

func inParallel(count int, each func(i int)) {
	var group sync.WaitGroup
	for worker := range loaders {
		group.Go(func() {
			for i := worker; i < count; i += loaders {
				each(i)
			}
		})
	}
	group.Wait()
}

// A server may refuse requests while the whole fleet starts.
func retried(request func() error) error {
	err := request()
	for end := time.Now().Add(patience); err != nil && time.Now().Before(end); err = request() {
		time.Sleep(time.Second)
	}
	return err
}

// diskFlushes counts the syncs of all programs that have reached the folder's disk. It is 0 where the kernel counts none.
func diskFlushes(folder string) float64 {
	var file unix.Stat_t
	unix.Stat(folder, &file)
	device := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(file.Dev), unix.Minor(file.Dev))
	if _, err := os.Stat(device + "/partition"); err == nil {
		device += "/.."
	}
	counters, _ := os.ReadFile(device + "/stat")
	if fields := strings.Fields(string(counters)); len(fields) > 15 {
		flushes, _ := strconv.ParseFloat(fields[15], 64)
		return flushes
	}
	return 0
}
