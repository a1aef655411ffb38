package search

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// replyTimeout is long enough for FT.DROPINDEX to delete a large corpus.
	replyTimeout = 2 * time.Minute
	// pollInterval is the time between two checks of whether an index is complete.
	pollInterval = 20 * time.Millisecond
)

// Index is a corpus on one server or cluster. It is not safe for concurrent use.
type Index struct {
	corpus   *Corpus
	conns    []*client.Conn
	progress *atomic.Int64
	exists   bool
	written  atomic.Int64 // the number of documents
}

// Connect spreads clients across the endpoints. They count their requests in progress. The caller must call Close.
func (c *Corpus) Connect(
	ctx context.Context, endpoints []target.Endpoint, clients int, progress *atomic.Int64,
) (*Index, error) {
	x := &Index{corpus: c, progress: progress}
	for i := range clients {
		conn, err := endpoints[i%len(endpoints)].Dial(ctx)
		if err != nil {
			x.Close()
			return nil, err
		}
		x.conns = append(x.conns, client.NewConn(conn))
	}
	return x, nil
}

// Close closes the connections.
func (x *Index) Close() {
	for _, conn := range x.conns {
		conn.Close()
	}
}

// do runs a command, and returns an error reply as an error.
func do(conn *client.Conn, args ...string) (client.Value, error) {
	v, err := conn.Do(replyTimeout, args...)
	switch {
	case err != nil:
		return v, fmt.Errorf("%s: %w", args[0], err)
	case v.Kind == client.Error:
		return v, fmt.Errorf("%s: the server replied %q", args[0], v.Text)
	}
	return v, nil
}

// IsDictionary reports whether the corpus is a suggestion dictionary, for which Create has nothing to do.
func (x *Index) IsDictionary() bool { return x.corpus.schema == "" }

// Create creates the index, and waits until it has the documents that have been written.
func (x *Index) Create(ctx context.Context) error {
	if x.IsDictionary() {
		return nil
	}
	args := []string{"FT.CREATE", indexName, "PREFIX", "1", keyPrefix, "SCHEMA"}
	if _, err := do(x.conns[0], append(args, strings.Fields(x.corpus.schema)...)...); err != nil {
		return err
	}
	x.exists = true
	return x.await(ctx)
}

// Drop deletes the index and the documents, as far as they exist.
func (x *Index) Drop() error {
	const keysPerCommand = 1000
	if x.exists {
		if _, err := do(x.conns[0], "FT.DROPINDEX", indexName); err != nil {
			return err
		}
		x.exists = false
	}
	for documents := range slices.Chunk(x.corpus.documents[:x.written.Swap(0)], keysPerCommand) {
		args := []string{"DEL"}
		for _, hset := range documents {
			args = append(args, hset[1])
		}
		if _, err := do(x.conns[0], args...); err != nil {
			return err
		}
	}
	return nil
}

// await waits until the server has done the indexing that it does in the background, and checks that it lacks nothing.
func (x *Index) await(ctx context.Context) error {
	for {
		info, err := do(x.conns[0], "FT.INFO", indexName)
		if err != nil {
			return err
		}
		if property(info, "indexing")+property(info, "unlinked_vectors") == 0 {
			if n := property(info, "num_docs"); n != x.written.Load() {
				return fmt.Errorf("the index has %d of %d documents", n, x.written.Load())
			}
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

// property returns a number from a reply of FT.INFO, or 0 if it is missing.
func property(info client.Value, name string) (n int64) {
	for i := 1; i < len(info.Elems); i += 2 {
		if string(info.Elems[i-1].Text) == name {
			n, _ = strconv.ParseInt(string(info.Elems[i].Text), 10, 64)
		}
	}
	return n
}

// session is a drive.Session that uses the connections of an Index.
type session func(context.Context, drive.Limit) (drive.Outcome, error)

func (s session) Round(ctx context.Context, limit drive.Limit) (drive.Outcome, error) {
	return s(ctx, limit)
}

func (session) Close() {}

// sender returns a session in which each connection sends the commands that next returns.
func (x *Index) sender(conns []*client.Conn, next func() []string) session {
	var clients []func() error
	for _, conn := range conns {
		clients = append(clients, func() error {
			_, err := do(conn, next()...)
			return err
		})
	}
	return func(ctx context.Context, limit drive.Limit) (drive.Outcome, error) {
		return drive.ClosedLoop(ctx, limit, clients, x.progress)
	}
}

// Writer returns a session that ignores its limit, and instead writes the corpus in the given number of rounds. A round
// lasts until its documents have been indexed.
func (x *Index) Writer(rounds int) drive.Session {
	send := x.sender(x.conns, func() []string { return x.corpus.documents[x.written.Add(1)-1] })
	return session(func(ctx context.Context, _ drive.Limit) (drive.Outcome, error) {
		begin, remaining := time.Now(), int64(x.corpus.Len())-x.written.Load()
		out, err := send(ctx, drive.Limit{Requests: remaining / int64(rounds)})
		rounds--
		if err == nil && x.exists {
			err = x.await(ctx)
		}
		out.Elapsed = time.Since(begin)
		return out, err
	})
}

// Reader returns a session that sends the queries of a workload in turn.
func (x *Index) Reader(workload string) drive.Session {
	conns, queries := x.conns, x.corpus.queries[workload]
	if workload == groupBy { // With more clients, a round would take many seconds.
		conns = conns[:1]
	}
	var sent atomic.Int64
	return x.sender(conns, func() []string { return queries[sent.Add(1)%int64(len(queries))].args })
}

// Evaluate sends each query of a workload once. It returns the mean number of matches and, for vector queries, the
// share of the nearest documents that were found.
func (x *Index) Evaluate(ctx context.Context, workload string) (matches, recall float64, err error) {
	var total, found, wanted int
	queries := x.corpus.queries[workload]
	for _, q := range queries {
		v, err := do(x.conns[0], q.args...)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return 0, 0, err
		}
		if x.IsDictionary() {
			total += len(v.Elems)
			continue
		}
		if len(v.Elems) == 0 || v.Elems[0].Kind != client.Int {
			return 0, 0, fmt.Errorf("unexpected reply to %s: %s", q.args[0], v.Format())
		}
		n, _ := strconv.Atoi(string(v.Elems[0].Text))
		total, wanted = total+n, wanted+len(q.nearest)
		for _, key := range q.nearest {
			if slices.ContainsFunc(v.Elems, func(e client.Value) bool { return string(e.Text) == key }) {
				found++
			}
		}
	}
	return float64(total) / float64(len(queries)), float64(found) / float64(max(wanted, 1)), nil
}
