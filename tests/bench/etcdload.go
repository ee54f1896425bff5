// Load on etcd through its own Go client: the options, the works and the line of JSON are those of load.c. Built by contrib/bench from
// Debian's packages. --target is host:port of the leader.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/etcdserverpb"
)

const (
	dataBytes   = 128
	warmUp      = 300 * time.Millisecond
	answerLimit = 30 * time.Second
)

// What earlier runs wrote goes away, so that each begins with the same database.
func setUp(ctx context.Context, c *clientv3.Client) error {
	r, err := c.Delete(ctx, "", clientv3.WithPrefix())
	if err == nil && r.Deleted > 0 {
		_, err = c.Compact(ctx, r.Header.Revision)
	}
	return err
}

// One request and its answer.
type operation func(number int) error

func insert(ctx context.Context, c *clientv3.Client, client int) (operation, error) {
	data := strings.Repeat("0123456789abcdef", dataBytes/16)
	return func(number int) error {
		_, err := c.Put(ctx, fmt.Sprintf("written/%04d/%08d", client, number), data)
		return err
	}, nil
}

// The stream stays open, as in the client's KeepAlive. Its KeepAliveOnce would open one for each renewal.
func renew(ctx context.Context, c *clientv3.Client, _ int) (operation, error) {
	lease, err := c.Grant(ctx, 600)
	if err != nil {
		return nil, err
	}
	stream, err := etcdserverpb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx)
	return func(int) error {
		if err := stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(lease.ID)}); err != nil {
			return err
		}
		answer, err := stream.Recv()
		if err == nil && answer.TTL <= 0 {
			err = fmt.Errorf("a lease has expired")
		}
		return err
	}, err
}

var works = map[string]func(context.Context, *clientv3.Client, int) (operation, error){"insert": insert, "renew": renew}

// Each client waits for its answer before it asks again.
func serve(do operation, start, end time.Time) ([]time.Duration, error) {
	var took []time.Duration
	begin := time.Now()
	for number := 0; begin.Before(end); number++ {
		if err := do(number); err != nil {
			return nil, err
		}
		now := time.Now()
		if !now.Before(start) && now.Before(end) {
			took = append(took, now.Sub(begin))
		}
		begin = now
	}
	return took, nil
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func run(ctx context.Context, conns []*clientv3.Client, work string, clients, seconds int) (all []time.Duration, cpu float64, err error) {
	var wait sync.WaitGroup
	var lock sync.Mutex
	operations := make([]operation, clients)
	for i := range operations {
		if operations[i], err = works[work](ctx, conns[i%len(conns)], i); err != nil {
			return nil, 0, err
		}
	}
	begin, cpuBefore := time.Now(), cpuTime()
	start := begin.Add(warmUp)
	end := start.Add(time.Duration(seconds) * time.Second)
	for i := 0; i < clients; i++ {
		wait.Add(1)
		go func(i int) {
			defer wait.Done()
			took, failed := serve(operations[i], start, end)
			lock.Lock()
			defer lock.Unlock()
			all = append(all, took...)
			if failed != nil {
				err = failed
			}
		}(i)
	}
	wait.Wait()
	return all, float64(cpuTime()-cpuBefore) / float64(time.Since(begin)), err
}

func loadCertificates(ca, cert, key string) (*tls.Config, error) {
	authority, err := os.ReadFile(ca)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	own, err := tls.LoadX509KeyPair(cert, key)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}, err
}

func connect(ctx context.Context, config clientv3.Config, count int) (conns []*clientv3.Client, err error) {
	for i := 0; i < count && err == nil; i++ {
		var c *clientv3.Client
		if c, err = clientv3.New(config); err == nil {
			conns = append(conns, c)
			_, err = c.Get(ctx, "connected")
		}
	}
	return conns, err
}

func printResult(work string, clients, seconds int, all []time.Duration, cpu float64) {
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	at := func(percent int) float64 { return float64(all[(len(all)-1)*percent/100]) / 1000 }
	fmt.Printf("{\"work\": \"%s\", \"clients\": %d, \"seconds\": %d, \"ops\": %d, \"ops_per_s\": %.1f, \"p50_us\": %.1f, \"p99_us\": %.1f, "+
		"\"max_us\": %.1f, \"load_cpu\": %.3f}\n", work, clients, seconds, len(all), float64(len(all))/float64(seconds), at(50), at(99), at(100), cpu)
}

func measure(config clientv3.Config, work string, clients, seconds, connections int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(seconds)*time.Second+answerLimit)
	defer cancel()
	if clients < connections {
		connections = clients
	}
	conns, err := connect(ctx, config, connections)
	if err != nil || work == "setup" {
		if err == nil {
			err = setUp(ctx, conns[0])
		}
		return err
	}
	all, cpu, err := run(ctx, conns, work, clients, seconds)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("nothing was answered in time")
	}
	if err == nil {
		printResult(work, clients, seconds, all, cpu)
	}
	return err
}

func main() {
	target := flag.String("target", "", "host:port of the leader")
	work := flag.String("work", "", "setup, insert or renew")
	ca := flag.String("ca", "", "the CA's certificate")
	cert := flag.String("cert", "", "the client's certificate")
	key := flag.String("key", "", "its key")
	clients := flag.Int("clients", 1, "")
	seconds := flag.Int("seconds", 3, "")
	connections := flag.Int("connections", 1, "at the most; clients share them")
	flag.Parse()
	if *target == "" || (*work != "setup" && works[*work] == nil) || *clients < 1 || *seconds < 1 || *connections < 1 {
		flag.Usage()
		os.Exit(2)
	}
	certificates, err := loadCertificates(*ca, *cert, *key)
	if err == nil {
		config := clientv3.Config{Endpoints: []string{"https://" + *target}, TLS: certificates, DialTimeout: 10 * time.Second}
		err = measure(config, *work, *clients, *seconds, *connections)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}
