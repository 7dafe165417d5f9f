// One member of a durable hashicorp/raft cluster that stores its log in BoltDB. The leader also
// runs the benchmark's client. hashicorp_member.hpp starts this program and describes the lines
// that it reads from stdin and writes to stdout.
package main

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"runtime/debug"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb"
)

// counter is a state machine that counts the entries it applies.
type counter struct{ entries int }

var errNoSnapshots = errors.New("the benchmark takes no snapshots")

func (c *counter) Apply(*raft.Log) interface{} {
	c.entries++
	return nil
}

func (c *counter) ApplyBatch(entries []*raft.Log) []interface{} {
	c.entries += len(entries)
	return make([]interface{}, len(entries))
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return nil, errNoSnapshots }
func (c *counter) Restore(io.ReadCloser) error         { return errNoSnapshots }

// unpipelinedTransport sends a follower one AppendEntries at a time. A follower syncs once per
// request, and the default pipeline of 128 requests fills with small batches. Later versions of the
// library limit the pipeline with MaxRPCsInFlight, which Debian's version lacks.
type unpipelinedTransport struct{ *raft.NetworkTransport }

func (unpipelinedTransport) AppendEntriesPipeline(
	raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func exitOnError(step string, err error) {
	if err != nil {
		log.Fatalf("cannot %s: %v", step, err)
	}
}

func startNode(id int, addresses []string, directory string) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(strconv.Itoa(id))
	config.LogLevel = "ERROR"
	config.MaxAppendEntries = 1024 // This is the largest valid value. It also limits group commit.
	config.LeaderLeaseTimeout = config.HeartbeatTimeout
	config.SnapshotThreshold = ^uint64(0)

	store, err := raftboltdb.NewBoltStore(filepath.Join(directory, "raft.db"))
	exitOnError("open the log", err)
	// The cache holds every entry that can be in flight, so replication does not read from BoltDB.
	cachedLog, err := raft.NewLogCache(32768, store)
	exitOnError("create the log cache", err)
	tcp, err := raft.NewTCPTransport(addresses[id-1], nil, 3, 10*time.Second, os.Stderr)
	exitOnError("listen for peers", err)
	transport := unpipelinedTransport{tcp}

	var members raft.Configuration
	for index, address := range addresses {
		members.Servers = append(members.Servers, raft.Server{
			ID: raft.ServerID(strconv.Itoa(index + 1)), Address: raft.ServerAddress(address)})
	}
	snapshots := raft.NewDiscardSnapshotStore()
	exitOnError("bootstrap the cluster",
		raft.BootstrapCluster(config, cachedLog, store, snapshots, transport, members))
	node, err := raft.NewRaft(config, &counter{}, cachedLog, store, snapshots, transport)
	exitOnError("start the node", err)
	return node
}

// order describes one measurement. It corresponds to `bench::order` in load.hpp.
type order struct {
	inFlight, payloadBytes        int
	warmUpSeconds, measureSeconds float64
}

// outcome holds the latencies of the commands that completed during the measurement.
type outcome struct {
	latencies  []time.Duration
	duration   time.Duration
	allEntries int // This count includes the warm-up.
	failed     bool
}

func seconds(count float64) time.Duration { return time.Duration(count * float64(time.Second)) }

// measure runs one goroutine for each command in flight. Apply blocks until the leader's main loop
// receives the command, so the leader can only batch commands that come from separate goroutines.
func measure(node *raft.Raft, wanted order) outcome {
	start := time.Now()
	from := seconds(wanted.warmUpSeconds)
	until := from + seconds(wanted.measureSeconds)
	total := outcome{duration: until - from}
	var hasSample atomic.Bool
	var mutex sync.Mutex
	var clients sync.WaitGroup
	for slot := 0; slot < wanted.inFlight; slot++ {
		// The log cache retains the command, so the command must never be modified.
		command := make([]byte, wanted.payloadBytes)
		binary.LittleEndian.PutUint32(command, uint32(slot))
		clients.Add(1)
		go func() {
			defer clients.Done()
			var latencies []time.Duration
			var err error
			entries, now := 0, time.Since(start)
			for done := false; !done; entries++ {
				began := now
				err = node.Apply(command, 0).Error()
				now = time.Since(start)
				done = err != nil || now >= until
				if !done && now >= from {
					latencies = append(latencies, now-began)
					hasSample.Store(true)
				} else if done && !hasSample.Swap(true) {
					// A short measurement on a busy host is slow, but still has a result.
					latencies = append(latencies, now-began)
				}
			}
			mutex.Lock()
			defer mutex.Unlock()
			if err != nil && !total.failed {
				log.Printf("a command failed: %v", err)
				total.failed = true
			}
			total.latencies = append(total.latencies, latencies...)
			total.allEntries += entries
		}()
	}
	clients.Wait()
	return total
}

func formatOutcome(result outcome, quantiles []string) string {
	if result.failed {
		return "failed"
	}
	sorted := result.latencies
	sort.Slice(sorted, func(a, b int) bool { return sorted[a] < sorted[b] })
	line := fmt.Sprintf("outcome %d %d %f", len(sorted), result.allEntries,
		float64(len(sorted))/result.duration.Seconds())
	for _, text := range quantiles {
		quantile, err := strconv.ParseFloat(text, 64)
		exitOnError("parse --quantiles", err)
		line += fmt.Sprintf(" %f", sorted[int(quantile*float64(len(sorted)))].Seconds()*1e6)
	}
	return line
}

func main() {
	id := flag.Int("id", 0, "position of this member in --addresses, from 1")
	addressList := flag.String("addresses", "", "comma-separated HOST:PORT of every member")
	directory := flag.String("directory", ".", "directory for the log")
	quantiles := flag.String("quantiles", "0.5", "comma-separated latency quantiles, each below 1")
	flag.Parse()
	log.SetPrefix(fmt.Sprintf("hashicorp %d: ", *id))
	addresses := strings.Split(*addressList, ",")
	if *id < 1 || *id > len(addresses) {
		log.Fatal("--id is not a position in --addresses; let durable_cluster start this program")
	}
	// The heap is tiny, so the default setting would collect garbage far more often than it does in
	// an application that has real state.
	debug.SetGCPercent(800)

	node := startNode(*id, addresses, *directory)
	go func() {
		for isLeader := range node.LeaderCh() {
			if isLeader {
				fmt.Println("leader")
			} else {
				fmt.Println("follower")
			}
		}
	}()
	for {
		var next order
		_, err := fmt.Scanln(&next.inFlight, &next.payloadBytes, &next.warmUpSeconds,
			&next.measureSeconds)
		if err == io.EOF {
			return
		}
		exitOnError("read an order", err)
		fmt.Println(formatOutcome(measure(node, next), strings.Split(*quantiles, ",")))
	}
}
