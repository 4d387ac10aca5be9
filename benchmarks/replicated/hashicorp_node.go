// hashicorp/raft's side of driver.h, with goleveldb as its state, and that driver in Go.
// benchmarks/peers/programs.sh builds it. The library does not forward, so a follower calls the
// leader over net/rpc; the only setting lists the ports for that. Recovery and snapshots are left
// out.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math"
	"math/rand"
	"net"
	"net/rpc"
	"os"
	"runtime/debug"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/filter"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

const (
	counters       = 1000
	keyBytes       = 16
	valueBytes     = 256
	logBytes       = 64 << 20
	logEntriesKept = 200000
	loadCallers    = 1000
)

// A command is one of these letters, a key and a value.
const (
	putCommand  = 'p'
	addCommand  = 'a' // adds one to a counter
	swapCommand = 's' // does so if it has this value; else the answer is a byte and its value
	getCommand  = 'g' // reads after a quorum has confirmed the leader
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// counterValue is 0 for a missing counter.
func counterValue(stored []byte) int {
	value, _ := strconv.Atoi(string(stored))
	return value
}

// Log is as cheap as a durable log can be: entries are read from memory, and each batch overwrites
// prepared space with one sync.
type Log struct {
	*raft.InmemStore
	file   *os.File
	end    int64
	buffer []byte
}

func openLog(directory string) *Log {
	file, zeros := must(os.Create(directory+"/log")), make([]byte, 4096)
	for size := 0; size < logBytes; size += len(zeros) {
		must(file.Write(zeros))
	}
	check(file.Sync())
	return &Log{InmemStore: raft.NewInmemStore(), file: file}
}

func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *Log) StoreLogs(entries []*raft.Log) error {
	l.buffer = l.buffer[:0]
	for _, entry := range entries {
		lengthAndSum := uint64(len(entry.Data))<<32 | uint64(crc32.ChecksumIEEE(entry.Data))
		for _, word := range []uint64{entry.Index, entry.Term, lengthAndSum} {
			l.buffer = binary.LittleEndian.AppendUint64(l.buffer, word)
		}
		l.buffer = append(l.buffer, entry.Data...)
	}
	if l.end+int64(len(l.buffer)) > logBytes {
		l.end = 0
	}
	l.end += int64(must(l.file.WriteAt(l.buffer, l.end)))
	check(syscall.Fdatasync(int(l.file.Fd())))
	if newest := entries[len(entries)-1].Index; newest > logEntriesKept {
		check(l.DeleteRange(must(l.FirstIndex()), newest-logEntriesKept))
	}
	return l.InmemStore.StoreLogs(entries)
}

// Node is the state machine, and the service that followers call.
type Node struct {
	db              *leveldb.DB
	raft            *raft.Raft
	forwardingPorts []string
	leader          atomic.Pointer[rpc.Client]
}

func loopback(port string) string { return "127.0.0.1:" + port }

func openNode(id int, directory string, ports, forwardingPorts []string) *Node {
	options := opt.Options{WriteBuffer: 64 << 20, BlockCacheCapacity: 64 << 20,
		CompactionTableSize: 8 << 20, Filter: filter.NewBloomFilter(10)}
	n := &Node{db: must(leveldb.OpenFile(directory+"/db", &options)),
		forwardingPorts: forwardingPorts}

	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = raft.ServerID(strconv.Itoa(id)), "warn"
	config.MaxAppendEntries, config.BatchApplyCh = 1024, true
	var members raft.Configuration
	for index, port := range ports {
		members.Servers = append(members.Servers, raft.Server{
			ID:      raft.ServerID(strconv.Itoa(index + 1)),
			Address: raft.ServerAddress(loopback(port))})
	}
	entries := openLog(directory)
	snapshots := must(raft.NewFileSnapshotStore(directory, 1, os.Stderr))
	address := loopback(ports[id-1])
	transport := must(raft.NewTCPTransport(address, nil, 4, 10*time.Second, os.Stderr))
	check(raft.BootstrapCluster(config, entries, entries, snapshots, transport, members))
	n.raft = must(raft.NewRaft(config, n, entries, entries, snapshots, transport))

	check(rpc.Register(n))
	go rpc.Accept(must(net.Listen("tcp", loopback(forwardingPorts[id-1]))))
	return n
}

func (n *Node) localGet(key []byte) []byte {
	value, _ := n.db.Get(key, nil)
	return value
}

func (n *Node) ApplyBatch(entries []*raft.Log) []any {
	answers, batch, changed := make([]any, len(entries)), new(leveldb.Batch), map[string][]byte{}
	for index, entry := range entries {
		if entry.Type != raft.LogCommand {
			continue
		}
		kind, key, value := entry.Data[0], entry.Data[1:1+keyBytes], entry.Data[1+keyBytes:]
		if kind != putCommand {
			was, found := changed[string(key)]
			if !found {
				was = n.localGet(key)
			}
			if kind == swapCommand && string(was) != string(value) {
				answers[index] = append([]byte{0}, was...)
				continue
			}
			value = []byte(strconv.Itoa(counterValue(was) + 1))
			changed[string(key)] = value
		}
		batch.Put(key, value)
	}
	batch.Put([]byte("applied"), strconv.AppendUint(nil, entries[len(entries)-1].Index, 10))
	check(n.db.Write(batch, nil))
	return answers
}

func (n *Node) Apply(entry *raft.Log) any { return n.ApplyBatch([]*raft.Log{entry})[0] }

func (n *Node) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }

func (n *Node) Restore(io.ReadCloser) error { return errors.ErrUnsupported }

// Lead runs a command at the leader.
func (n *Node) Lead(command []byte, answer *[]byte) error {
	if command[0] == getCommand {
		err := n.raft.VerifyLeader().Error()
		*answer = n.localGet(command[1:])
		return err
	}
	future := n.raft.Apply(command, 0)
	err := future.Error()
	if err == nil {
		*answer, _ = future.Response().([]byte)
	}
	return err
}

func (n *Node) call(kind byte, key, value []byte) (answer []byte, ok bool) {
	command := append(make([]byte, 0, 1+keyBytes+len(value)), kind)
	command = append(append(command, key...), value...)
	if n.raft.State() == raft.Leader {
		ok = n.Lead(command, &answer) == nil
	} else {
		ok = n.leader.Load().Call("Node.Lead", command, &answer) == nil
	}
	return answer, ok
}

// update reads without a quorum, since the swap checks what was read.
func (n *Node) update(key []byte) bool {
	was := n.localGet(key)
	for tries := 0; tries < 1000; tries++ {
		answer, ok := n.call(swapCommand, key, was)
		if len(answer) == 0 {
			return ok
		}
		was = answer[1:]
	}
	return false
}

func (n *Node) leads() bool {
	return n.raft.State() == raft.Leader && n.raft.Barrier(0).Error() == nil
}

func (n *Node) connectToLeader() {
	_, id := n.raft.LeaderWithID()
	port := n.forwardingPorts[must(strconv.Atoi(string(id)))-1]
	n.leader.Store(must(rpc.Dial("tcp", loopback(port))))
}

func numberedKey(kind byte, number int) []byte {
	key := []byte("0000000000000000")
	key[0] = kind
	for digit := keyBytes - 1; number != 0; digit, number = digit-1, number/10 {
		key[digit] = byte('0' + number%10)
	}
	return key
}

func itemKey(number int) []byte { return numberedKey('k', number) }

func counterKey(number int) []byte { return numberedKey('c', number) }

type driver struct {
	node       *Node
	keys       int
	text       []byte    // values are its slices
	weightSums []float64 // of the keys by rank, for Zipf's law
}

func newDriver(node *Node, keys int) *driver {
	d := &driver{node, keys, make([]byte, 1<<20), make([]float64, keys)}
	for index := range d.text {
		d.text[index] = byte(' ' + rand.Intn(95))
	}
	sum := 0.0
	for rank := range d.weightSums {
		sum += math.Pow(float64(rank+1), -0.99)
		d.weightSums[rank] = sum
	}
	return d
}

func (d *driver) put(number int, random *rand.Rand) bool {
	value := d.text[random.Intn(len(d.text)-valueBytes):][:valueBytes]
	_, ok := d.node.call(putCommand, itemKey(number), value)
	return ok
}

func (d *driver) get(number int) bool {
	value, ok := d.node.call(getCommand, itemKey(number), nil)
	return ok && len(value) == valueBytes
}

func (d *driver) putOrGet(percentOfPuts int, random *rand.Rand) bool {
	const stride = 61803 // scatters the popular keys
	rank := sort.SearchFloat64s(d.weightSums, random.Float64()*d.weightSums[d.keys-1])
	number := rank * stride % d.keys
	if random.Intn(100) < percentOfPuts {
		return d.put(number, random)
	}
	return d.get(number)
}

func (d *driver) callOnce(name string, random *rand.Rand) bool {
	switch name {
	case "put", "async": // Asynchronous calls are goroutines too.
		return d.put(random.Intn(d.keys), random)
	case "get":
		return d.get(random.Intn(d.keys))
	case "local":
		return len(d.node.localGet(itemKey(random.Intn(d.keys)))) == valueBytes
	case "ycsb-a":
		return d.putOrGet(50, random)
	case "ycsb-b":
		return d.putOrGet(5, random)
	case "add":
		_, ok := d.node.call(addCommand, counterKey(random.Intn(counters)), nil)
		return ok
	case "update":
		return d.node.update(counterKey(random.Intn(counters)))
	}
	panic("no call is named " + name)
}

func together(callers int, work func(caller int, random *rand.Rand)) {
	var all sync.WaitGroup
	for caller := 0; caller < callers; caller++ {
		all.Add(1)
		go func(caller int) {
			defer all.Done()
			work(caller, rand.New(rand.NewSource(rand.Int63())))
		}(caller)
	}
	all.Wait()
}

func (d *driver) load() bool {
	var failed atomic.Bool
	together(loadCallers, func(caller int, random *rand.Rand) {
		for number := caller; number < d.keys; number += loadCallers {
			if !d.put(number, random) {
				failed.Store(true)
			}
		}
	})
	return !failed.Load()
}

func (d *driver) run(call string, callers int, seconds float64) {
	var succeeded, failed atomic.Uint64
	begun := time.Now()
	together(callers, func(_ int, random *rand.Rand) {
		for time.Since(begun).Seconds() < seconds {
			if d.callOnce(call, random) {
				succeeded.Add(1)
			} else {
				failed.Add(1)
			}
		}
	})
	fmt.Println(time.Since(begun).Seconds(), succeeded.Load(), failed.Load())
}

func (d *driver) sumOfCounters() (sum int) {
	for number := 0; number < counters; number++ {
		sum += counterValue(d.node.localGet(counterKey(number)))
	}
	return sum
}

func (d *driver) serve() {
	digit := map[bool]int{false: 0, true: 1}
	for {
		var command, call string
		var callers int
		var seconds float64
		if _, err := fmt.Scan(&command); err != nil {
			return
		}
		switch command {
		case "leads":
			fmt.Println(digit[d.node.leads()])
		case "load":
			fmt.Println(digit[d.load()])
		case "prepare":
			must(fmt.Scan(&callers))
			d.node.connectToLeader()
			fmt.Println(1)
		case "run":
			must(fmt.Scan(&call, &callers, &seconds))
			d.run(call, callers, seconds)
		case "sum":
			fmt.Println(d.sumOfCounters())
		default:
			log.Fatal("this command is unknown: ", command)
		}
	}
}

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: PROGRAM ID DIRECTORY KEYS PORT,PORT,... FORWARDING_PORT,...")
	}
	debug.SetGCPercent(400) // Fewer garbage collections make it faster, for more memory.
	id, keys := must(strconv.Atoi(os.Args[1])), must(strconv.Atoi(os.Args[3]))
	node := openNode(id, os.Args[2], strings.Split(os.Args[4], ","), strings.Split(os.Args[5], ","))
	newDriver(node, keys).serve()
}
