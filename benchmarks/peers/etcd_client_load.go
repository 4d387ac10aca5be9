// Loads an etcd port through etcd's own Go client, and prints the requests answered per second.
// Each client has its own connection, and one request in flight. The keys are those of kvbench.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const valueBytes = 256

var (
	endpoint = flag.String("endpoint", "", "the URL of the etcd port")
	puts     = flag.Bool("puts", false, "send puts instead of linearizable gets")
	clients  = flag.Int("clients", 64, "the number of clients")
	keys     = flag.Int("keys", 100000, "the number of keys, which must exist for gets")
	seed     = flag.Int64("seed", 1, "the seed of keys and values")
	warmup   = flag.Duration("warmup", time.Second, "the time before answers are counted")
	duration = flag.Duration("duration", 5*time.Second, "the time in which they are counted")
)

func request(client *etcd.Client, random *rand.Rand) error {
	key := fmt.Sprintf("k%015d", random.Intn(*keys))
	if *puts {
		value := make([]byte, valueBytes)
		random.Read(value)
		_, err := client.Put(context.Background(), key, string(value))
		return err
	}
	answer, err := client.Get(context.Background(), key)
	if err == nil && (len(answer.Kvs) != 1 || len(answer.Kvs[0].Value) != valueBytes) {
		return fmt.Errorf("%s has no value of %d bytes; load the keys first", key, valueBytes)
	}
	return err
}

// runClient ends the program at its first error, since a run with errors gives no figure.
func runClient(random *rand.Rand, answered *atomic.Int64) {
	client, err := etcd.New(etcd.Config{Endpoints: []string{*endpoint}})
	for err == nil {
		if err = request(client, random); err == nil {
			answered.Add(1)
		}
	}
	log.Fatal(err)
}

func main() {
	flag.Parse()
	if *endpoint == "" {
		log.Fatal("-endpoint is missing")
	}
	var answered atomic.Int64
	seeds := rand.New(rand.NewSource(*seed))
	for i := 0; i < *clients; i++ {
		go runClient(rand.New(rand.NewSource(seeds.Int63())), &answered)
	}
	time.Sleep(*warmup)
	before, began := answered.Load(), time.Now()
	time.Sleep(*duration)
	count := answered.Load() - before
	if count == 0 {
		log.Fatalf("%s answered no request", *endpoint)
	}
	fmt.Println(float64(count) / time.Since(began).Seconds())
}
