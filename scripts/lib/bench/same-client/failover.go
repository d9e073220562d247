// What the clients of the two healthy members notice when the leader dies. They send puts at a steady rate, and repeat none.

package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	putEvery   = 50 * time.Millisecond
	putTimeout = 8 * time.Second
	// The puts of one death. Those of the warm-up are not counted.
	warmupPuts, putsBeforeDeath, putsAfterDeath = 40, 2, 80
)

type timedPut struct {
	sent, ended time.Time
	err         error
}

func failover(args []string) {
	var c cluster
	flags := flag.NewFlagSet("failover", flag.ExitOnError)
	rounds := flags.Int("rounds", 5, "how often the leader dies in each way")
	c.addFlags(flags)
	flags.Parse(args)
	if flags.Arg(0) == "rollcall" {
		c.gateways = []string{"etcd"}
	}
	c.startRegistry(flags.Arg(0))
	c.printDeaths("killed", syscall.SIGKILL, *rounds)
	// A stopped process keeps its connections open, like a machine that has lost power.
	c.printDeaths("silent", syscall.SIGSTOP, *rounds)
	c.killAll()
}

func (c *cluster) printDeaths(how string, signal syscall.Signal, rounds int) {
	var sent, failed, timedOut int
	var waits, outages []float64
	for round := range rounds {
		for i := range warmupPuts {
			c.timePut(i % 3)
			time.Sleep(putEvery)
		}
		leader := c.leader()
		// The deaths come 1 to 9 ms after a put, so that they meet it at different stages.
		puts, outage := c.putThroughDeath(leader, signal, time.Duration(1+2*(round%5))*time.Millisecond)
		var longest time.Duration
		for _, put := range puts {
			wait := put.ended.Sub(put.sent)
			longest = max(longest, wait)
			if put.err != nil {
				failed++
				if wait >= putTimeout {
					timedOut++
				}
			}
		}
		sent += len(puts)
		waits, outages = append(waits, longest.Seconds()*1000), append(outages, outage.Seconds()*1000)
		c.kill(leader)
		c.restartMs(leader)
	}
	fmt.Printf("  %-48s %7d of %d (%d had no response within %v)\n", "leader "+how+": failed puts", failed, sent, timedOut, putTimeout)
	printTimes("leader "+how+": longest wait of a put", waits)
	printTimes("leader "+how+": writes resume after", outages)
}

// putThroughDeath sends puts to the followers in turn, without waiting for earlier ones. The outage lasts from the signal
// until a write that was sent after it is acknowledged.
func (c *cluster) putThroughDeath(leader int, signal syscall.Signal, afterPut time.Duration) (puts []timedPut, outage time.Duration) {
	healthy := []int{(leader + 1) % 3, (leader + 2) % 3}
	puts = make([]timedPut, putsBeforeDeath+putsAfterDeath)
	var group sync.WaitGroup
	var died time.Time
	pace := time.Tick(putEvery)
	for i := range puts {
		<-pace
		group.Go(func() { puts[i] = c.timePut(healthy[i%2]) })
		if i == putsBeforeDeath-1 {
			time.Sleep(afterPut)
			c.must(c.members[leader].Process.Signal(signal))
			died = time.Now()
		}
	}
	// Ends the run if a follower has crashed.
	cpuMs(slices.Delete(c.pids(), leader, leader+1))
	// The outage can last longer than the puts.
	outage = c.untilWrite(healthy...).Sub(died)
	group.Wait()
	for _, put := range puts[putsBeforeDeath:] {
		if put.err == nil {
			outage = min(outage, put.ended.Sub(died))
		}
	}
	return puts, outage
}

func (c *cluster) timePut(member int) timedPut {
	write, address := c.write, c.address(member)
	// Rollcall gets the same request as etcd.
	if c.name == "rollcall" {
		write, address = registries["etcd"].write, c.addresses("etcd")[member]
	}
	sent := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), putTimeout)
	defer cancel()
	err := write(ctx, address)
	return timedPut{sent, time.Now(), err}
}
