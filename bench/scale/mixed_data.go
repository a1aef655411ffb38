package main

import (
	"context"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// meanEntryBytes is the mean length of a small key of mixedData with its value, and elementBytes is that of an
	// element of a large collection.
	meanEntryBytes, elementBytes = 372, 18
	// maxElements is the length of the large collections. They are shorter if the data has less than bytesPerElement
	// for each.
	maxElements, bytesPerElement = 1_000_000, 500
	// elementsPerCommand divides the length of the large collections.
	elementsPerCommand = 1000
	// pipelineBytes is roughly how much a connection sends before it reads the replies.
	pipelineBytes = 256 << 10
	// sampledKeys is how many of the small keys mixedData.check reads.
	sampledKeys = 2000
	// largeHash is the key of the large hash.
	largeHash = "large:hash"
)

// largeCollections lists the large keys of mixedData, with the commands that add and count their elements.
var largeCollections = []struct{ key, add, count string }{
	{largeHash, "HSET", "HLEN"}, {"large:list", "RPUSH", "LLEN"}, {"large:set", "SADD", "SCARD"},
	{"large:zset", "ZADD", "ZCARD"},
}

// mixedData is many small keys of the common types, and a few large collections. Each value follows from its key.
type mixedData struct {
	smallKeys, elements int
	text                string // random digits, of which the values are substrings
}

// newMixedData returns data whose keys and values have about the given total length.
func newMixedData(megabytes int) mixedData {
	random := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // It never fails.
	elements := min(megabytes*megabyte/bytesPerElement, maxElements)
	smallBytes := megabytes*megabyte - len(largeCollections)*elements*elementBytes
	return mixedData{smallBytes / meanEntryBytes, elements, hex.EncodeToString(random)}
}

// keys returns the number of keys in a server that has the data and the counters of a writer.
func (d mixedData) keys() int { return d.smallKeys + len(largeCollections) + writerConns*keysPerConn }

// value returns the nth value of the given length.
func (d mixedData) value(n, length int) string {
	const stride = 7919
	return d.text[n*stride%(len(d.text)-length):][:length]
}

// element returns the name of the nth element of a large collection.
func element(n int) string { return "element:" + strconv.Itoa(n) }

// appendElement appends the nth element to a command that adds to a collection.
func appendElement(command []string, name string, n int) []string {
	switch command[0] {
	case "HSET":
		return append(command, name, strconv.Itoa(n))
	case "ZADD":
		return append(command, strconv.Itoa(n), name)
	}
	return append(command, name)
}

// entry returns the command that creates the nth small key, a command that reads it, and the reply to the latter.
func (d mixedData) entry(n int) (write, read []string, want string) {
	key, kind := "key:"+strconv.Itoa(n), n%20
	switch {
	case kind < len(largeCollections):
		const length = 10
		write = []string{largeCollections[kind].add, key}
		for i := range length {
			write = appendElement(write, d.value(n+i, 20), i)
		}
		return write, []string{largeCollections[kind].count, key}, strconv.Itoa(length)
	case kind < 6:
		write = []string{"SET", key, d.value(n, 2000)}
	case kind < 10:
		write = []string{"SET", key, d.value(n, 100), "EX", "1000000"}
	default:
		write = []string{"SET", key, d.value(n, 200)}
	}
	return write, []string{"GET", key}, write[2]
}

// fill writes the data through all of the endpoints at once.
func (d mixedData) fill(ctx context.Context, endpoints []target.Endpoint) error {
	errs := make([]error, len(endpoints))
	var wg sync.WaitGroup
	for i, e := range endpoints {
		first, end := d.smallKeys*i/len(endpoints), d.smallKeys*(i+1)/len(endpoints)
		wg.Go(func() {
			errs[i] = sendAll(ctx, e, end-first, func(n int) []string {
				write, _, _ := d.entry(first + n)
				return write
			})
		})
	}
	wg.Wait()
	for _, large := range largeCollections {
		errs = append(errs, sendAll(ctx, endpoints[0], d.elements/elementsPerCommand, func(n int) []string {
			command := []string{large.add, large.key}
			for i := n * elementsPerCommand; i < (n+1)*elementsPerCommand; i++ {
				command = appendElement(command, element(i), i)
			}
			return command
		}))
	}
	return errors.Join(errs...)
}

// check reads the number of keys, the lengths of the large collections, and a random sample of the other keys.
func (d mixedData) check(ctx context.Context, e target.Endpoint) error {
	c, err := dial(ctx, e)
	if err != nil {
		return err
	}
	defer c.close()
	err = c.expect(strconv.Itoa(d.keys()), "DBSIZE")
	for _, large := range largeCollections {
		err = errors.Join(err, c.expect(strconv.Itoa(d.elements), large.count, large.key))
	}
	for i := 0; i < sampledKeys && err == nil; i++ {
		_, read, want := d.entry(rand.IntN(d.smallKeys))
		err = c.expect(want, read...)
	}
	return err
}

// sendAll sends the commands with the numbers from 0 to count-1 in order, in pipelines.
func sendAll(ctx context.Context, e target.Endpoint, count int, command func(n int) []string) error {
	c, err := dial(ctx, e)
	if err != nil {
		return err
	}
	defer c.close()
	var buf []byte
	for n := 0; n < count && err == nil; {
		first := n
		for buf = buf[:0]; n < count && len(buf) < pipelineBytes; n++ {
			buf = client.AppendCommand(buf, command(n)...)
		}
		err = c.pipeline(buf, n-first)
	}
	return err
}
