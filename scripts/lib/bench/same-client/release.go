// Two builds of Rollcall in paired rounds. Both rounds of a pair meet the same machine, so a drift of its speed cancels out.
//
//	load release [OPTIONS] EARLIER_PACKAGE_BIN PACKAGE_BIN [PROTOCOL/OPERATION ...]

package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	warmupRounds = 4
	// A row is marked if its median is worse by this factor, and three quarters of the pairs are worse.
	slowerFrom = 1.1
)

// Reads come first, because the writes leave a large state.
var releaseRows = []string{
	"native/discover", "zookeeper/discover", "native/watch", "native/renew", "native/heartbeat",
	"etcd/put", "consul/put", "native/register",
}

func release(args []string) {
	first := cluster{registry: registries["rollcall"], name: "rollcall", gateways: []string{"etcd", "zookeeper", "consul"}}
	flags := flag.NewFlagSet("release", flag.ExitOnError)
	pairs := flags.Int("rounds", 7, "pairs of rounds for each row")
	seconds := flags.Float64("seconds", 1, "length of a round")
	first.addFlags(flags)
	flags.Parse(args)
	if *pairs < 1 {
		giveUp("--rounds must be at least 1.")
	}
	builds := []cluster{first, first}
	for i := range builds {
		c := &builds[i]
		c.base += 15 * i
		c.environment = []string{"PACKAGE_BIN=" + flags.Arg(i)}
		c.startEmpty()
		for member := range c.members {
			c.untilWrite(member)
		}
	}
	rows := flags.Args()[2:]
	if len(rows) == 0 {
		rows = releaseRows
	}
	fmt.Printf("%-20s %-22s %s\n", "", "throughput", "CPU a request")
	for _, row := range rows {
		compareBuilds(builds, row, *pairs, *seconds)
	}
	for _, c := range builds {
		c.killAll()
	}
}

// compareBuilds prints the row.
func compareBuilds(builds []cluster, row string, pairs int, seconds float64) {
	ctx, closeWatches := context.WithCancel(context.Background())
	defer closeWatches()
	runs := []func(seconds float64) round{builds[0].prepareRow(ctx, row), builds[1].prepareRow(ctx, row)}
	var throughputs, cpus []float64
	remark := ""
	for pair := -warmupRounds; pair < pairs; pair++ {
		var rounds [2]round
		for _, i := range []int{pair & 1, 1 - pair&1} {
			if rounds[i] = runs[i](seconds); rounds[i].failed > 0 && pair >= 0 {
				failure := fmt.Sprintf("requests failed in the %s: %.90s", []string{"release", "working copy"}[i], rounds[i].firstError)
				if rounds[i].isWrong {
					exitWrong("%s got a wrong list, and %s", row, failure)
				}
				remark = "limit: " + failure
			} else if rounds[i].cpuMs <= 0 && pair >= 0 && remark == "" {
				remark = "NOT MEASURED: a round was too short"
			}
		}
		if pair >= 0 {
			throughputs = append(throughputs, rounds[1].perSecond/rounds[0].perSecond)
			cpus = append(cpus, rounds[1].cpuMs/rounds[0].cpuMs)
		}
	}
	throughput, cpu := quartilesOf(throughputs), quartilesOf(cpus)
	shown := throughput.String()
	isSlower := throughput.median < 1/slowerFrom && throughput.high < 1
	if row == "native/heartbeat" {
		shown, isSlower = "paced", false
	}
	if remark == "" && (isSlower || cpu.median > slowerFrom && cpu.low > 1) {
		remark = "limit: SLOWER"
	}
	fmt.Printf("%-20s %-22s %-22s %s\n", row, shown, cpu, remark)
}

// prepareRow returns the function that runs one round. Each round continues the numbers of the requests.
func (c *cluster) prepareRow(ctx context.Context, row string) func(seconds float64) round {
	protocol, operation, _ := strings.Cut(row, "/")
	s := &system{endpoints: c.addresses(protocol), prepare: sameClient[protocol], watch: watchRollcall}
	if protocol == "native" {
		s.prepare = prepareRollcall
	}
	var request func(worker, i int) error
	var err error
	workers := 64
	switch {
	case s.prepare == nil:
		err = fmt.Errorf("%s: the protocol must be native, etcd, zookeeper or consul", row)
	case row == "native/watch":
		workers = 1
		request, err = prepareWatches(ctx, s, 100, operation)
	case row == "native/heartbeat":
		workers = 250
		request, err = prepareHeartbeats(s.endpoints, workers)
	default:
		request, err = s.prepare(s.endpoints, operation, workers, operation)
	}
	c.must(err)
	sent := make([]int, workers)
	return func(seconds float64) round {
		return closedLoop(c.pids(), workers, seconds, func(worker, _ int) error {
			sent[worker]++
			return request(worker, sent[worker])
		})
	}
}

// prepareHeartbeats is for renewals at a modest rate: each worker has its own connection, and pauses before a renewal.
func prepareHeartbeats(endpoints []string, workers int) (func(worker, i int) error, error) {
	clients := make([]nativeProgram, workers)
	for i := range clients {
		clients[i].httpProgram = connectHTTP(ownAddress(int64(i+1)), endpoints[i%len(endpoints)]+"/v1")
		// With a long TTL, so that nothing expires during the later rows.
		if err := clients[i].ask("PUT", fmt.Sprintf("/services/beating/instances/host-%d.test", i), instance); err != nil {
			return nil, err
		}
	}
	return func(worker, _ int) error {
		time.Sleep(150*time.Millisecond + rand.N(200*time.Millisecond))
		return clients[worker].renew("beating", fmt.Sprintf("host-%d.test", worker))
	}, nil
}

type quartiles struct{ low, median, high float64 }

func quartilesOf(values []float64) quartiles {
	slices.Sort(values)
	count := len(values)
	return quartiles{values[count/4], values[count/2], values[count-1-count/4]}
}

func (q quartiles) String() string {
	return fmt.Sprintf("%.2f (%.2f to %.2f)", q.median, q.low, q.high)
}
