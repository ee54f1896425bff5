// Watchers and writers of one prefix in etcd, through its own Go client: the work and the line of JSON are those of watchload.c.
// Each watcher has a connection of its own, as separate services would. The writers share four.
//
//	etcdwatch CA CERT KEY TARGET WATCHERS WRITERS SECONDS
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	dataBytes         = 128
	warmUp            = 300 * time.Millisecond
	silence           = 30 * time.Second
	sampled           = 16 // watchers whose delays are kept
	writerConnections = 4
	prefix            = "watched/"
)

var (
	origin                              = time.Now()
	start, end                          atomic.Int64 // nanoseconds since origin
	written, received, commits, changes atomic.Int64
	delays                              []time.Duration
	delaysLock                          sync.Mutex
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "etcdwatch:", err)
		os.Exit(1)
	}
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	check(err)
	return n
}

func now() int64 { return int64(time.Since(origin)) }

func isMeasured(at int64) bool { return at >= start.Load() && at < end.Load() }

func watch(answers clientv3.WatchChan, isSampled bool) {
	for answer := range answers {
		check(answer.Err())
		at := now()
		if isMeasured(at) {
			changes.Add(int64(len(answer.Events)))
		}
		if isSampled && isMeasured(at) {
			delaysLock.Lock()
			for _, event := range answer.Events {
				delays = append(delays, time.Duration(at-int64(number(string(event.Kv.Value)))))
			}
			delaysLock.Unlock()
		}
		received.Add(int64(len(answer.Events)))
	}
}

func write(c *clientv3.Client, writer int) {
	for i := 0; now() < end.Load(); i++ {
		_, err := c.Put(context.Background(), fmt.Sprintf("%s%04d/%08d", prefix, writer, i), fmt.Sprintf("%0*d", dataBytes, now()))
		check(err)
		written.Add(1)
		if isMeasured(now()) {
			commits.Add(1)
		}
	}
}

func main() {
	if len(os.Args) != 8 {
		check(fmt.Errorf("usage: etcdwatch CA CERT KEY TARGET WATCHERS WRITERS SECONDS"))
	}
	watchers, writers, seconds := number(os.Args[5]), number(os.Args[6]), number(os.Args[7])
	authority, err := os.ReadFile(os.Args[1])
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	own, err := tls.LoadX509KeyPair(os.Args[2], os.Args[3])
	check(err)
	connect := func() *clientv3.Client {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + os.Args[4]}, DialTimeout: silence,
			TLS: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}})
		check(err)
		_, err = c.Get(context.Background(), "connected")
		check(err)
		return c
	}

	var shared [writerConnections]*clientv3.Client
	for i := range shared {
		shared[i] = connect()
	}
	deleted, err := shared[0].Delete(context.Background(), prefix, clientv3.WithPrefix())
	check(err)
	_, _ = shared[0].Compact(context.Background(), deleted.Header.Revision) // it fails if there is nothing to do
	for i := 0; i < watchers; i++ {
		answers := connect().Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		created := <-answers
		check(created.Err())
		go watch(answers, i%(watchers/sampled+1) == 0)
	}

	start.Store(now() + int64(warmUp))
	end.Store(start.Load() + int64(seconds)*int64(time.Second))
	var wait sync.WaitGroup
	for i := 0; i < writers; i++ {
		wait.Add(1)
		go func(i int) {
			defer wait.Done()
			write(shared[i%len(shared)], i)
		}(i)
	}
	wait.Wait()
	for last, since := int64(-1), now(); received.Load() != written.Load()*int64(watchers); time.Sleep(10 * time.Millisecond) {
		if count := received.Load(); count != last {
			last, since = count, now()
		} else if now()-since > int64(silence) {
			check(fmt.Errorf("changes are missing"))
		}
	}

	delaysLock.Lock()
	if len(delays) == 0 {
		check(fmt.Errorf("no change arrived in time"))
	}
	sort.Slice(delays, func(i, j int) bool { return delays[i] < delays[j] })
	at := func(percent int) float64 { return float64(delays[(len(delays)-1)*percent/100]) / 1e6 }
	fmt.Printf("{\"changes_per_s\": %.1f, \"commits_per_s\": %.1f, \"p50_ms\": %.4f, \"p99_ms\": %.4f}\n",
		float64(changes.Load())/float64(seconds), float64(commits.Load())/float64(seconds), at(50), at(99))
}
