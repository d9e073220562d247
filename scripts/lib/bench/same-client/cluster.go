// Three members of one registry, and what the operating system counts for them.

package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"syscall"
)

type cluster struct {
	registry
	name, script, folder string
	base                 int
	gateways             []string // Rollcall's ports for other protocols. Each takes three more ports.
	environment          []string
	members              [3]*exec.Cmd
}

func (c *cluster) addFlags(flags *flag.FlagSet) {
	flags.StringVar(&c.script, "member", "./member", "the script that starts a member")
	flags.StringVar(&c.folder, "folder", ".", "for the data and the log")
	flags.IntVar(&c.base, "base", 12370, "the members use the ports after this one")
}

func (c *cluster) address(member int) string { return fmt.Sprintf("127.0.0.1:%d", c.base+1+member) }
func (c *cluster) logPath() string           { return c.folder + "/" + c.name + ".log" }

// addresses has the address of each member for the clients of a protocol.
func (c *cluster) addresses(protocol string) []string {
	first := 0
	if i := slices.Index(c.gateways, protocol); i >= 0 {
		first = 6 + 3*i
	}
	return []string{c.address(first), c.address(first + 1), c.address(first + 2)}
}

func (c *cluster) start(member int) {
	output, err := os.OpenFile(c.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.must(err)
	defer output.Close()
	args := append([]string{c.name, strconv.Itoa(member + 1), c.folder, strconv.Itoa(c.base)}, c.options...)
	for _, protocol := range c.gateways {
		args = append(args, "--"+protocol+"-listen", c.addresses(protocol)[member])
	}
	process := exec.Command(c.script, args...)
	process.Env = append(os.Environ(), c.environment...)
	process.Stdout, process.Stderr = output, output
	// No member outlives a failed run.
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	c.must(process.Start())
	c.members[member] = process
}

// startEmpty starts all members in a new folder.
func (c *cluster) startEmpty() {
	var err error
	c.folder, err = os.MkdirTemp(c.folder, c.name)
	c.must(err)
	for member := range c.members {
		c.start(member)
	}
}

func (c *cluster) kill(member int) {
	c.must(c.members[member].Process.Kill())
	c.members[member].Wait()
}

func (c *cluster) killAll() {
	for member := range c.members {
		c.kill(member)
	}
}

func (c *cluster) must(err error) {
	if err != nil {
		output, _ := os.ReadFile(c.logPath())
		giveUp("%s: %v\n%s", c.name, err, output[max(0, len(output)-2000):])
	}
}

func (c *cluster) pids() (pids []string) {
	for _, process := range c.members {
		pids = append(pids, strconv.Itoa(process.Process.Pid))
	}
	return pids
}

// memoryMiB is the proportional set size of a member: a page that the three members share counts a third for each.
func (c *cluster) memoryMiB() float64 {
	var kib int
	for _, pid := range c.pids() {
		memory, err := os.ReadFile("/proc/" + pid + "/smaps_rollup")
		c.must(err)
		own, _ := strconv.Atoi(string(regexp.MustCompile(`\nPss: +(\d+)`).FindSubmatch(memory)[1]))
		kib += own
	}
	return float64(kib) / 1024 / 3
}
