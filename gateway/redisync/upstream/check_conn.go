package upstream

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
)

// request is a command with its arguments.
type request []string

// checkConn is a connection for ordinary commands to the source or to the cluster.
type checkConn struct {
	conn *client.Conn
	name string
	db   int // the last argument of selectDB
}

// connect opens a connection to the link's master, which is closed when ctx is done.
func (l *masterLink) connect(ctx context.Context) (*checkConn, error) {
	s, err := l.dialer.dial(ctx, l.addr)
	if err != nil {
		return nil, err
	}
	conn := &checkConn{conn: client.NewConn(s.socket), name: l.addr}
	conn.conn.SetMaxBulk(int(l.job.Server.Admission.Limits().MaxBulk))
	// Servers before Redis 7.2 reject NO-TOUCH, in which case each read counts as an access to its key.
	_, err = conn.do(request{"CLIENT", "NO-TOUCH", "ON"})
	return conn, err
}

// pipeline sends requests and calls receive with each reply, including error replies. It closes the connection at the
// first error.
func (c *checkConn) pipeline(requests []request, receive func(i int, v client.Value) error) error {
	var text []byte
	for _, r := range requests {
		text = client.AppendCommand(text, r...)
	}
	// Write concurrently, because a server may stop reading requests until its replies have been read.
	var writer sync.WaitGroup
	writer.Go(func() { _ = c.conn.SendRaw(text) }) // if this fails, so does a read
	defer writer.Wait()
	for i, r := range requests {
		v, err := c.conn.Read(checkTimeout)
		if err != nil {
			err = fmt.Errorf("cannot read the reply from %s to %s: %w", c.name, r[0], err)
		} else {
			err = receive(i, v)
		}
		if err != nil {
			c.conn.Close()
			return err
		}
	}
	return nil
}

// do sends requests in a pipeline and returns their replies, including error replies.
func (c *checkConn) do(requests ...request) ([]client.Value, error) {
	replies := make([]client.Value, len(requests))
	return replies, c.pipeline(requests, func(i int, v client.Value) error {
		replies[i] = v
		return nil
	})
}

// transaction runs requests between MULTI and EXEC and returns their replies. It fails on an unexpected error reply.
func (c *checkConn) transaction(requests []request) ([]client.Value, error) {
	replies, err := c.do(slices.Concat([]request{{"MULTI"}}, requests, []request{{"EXEC"}})...)
	if err != nil {
		return nil, err
	}
	result := replies[len(replies)-1]
	if len(result.Elems) != len(requests) {
		return nil, c.failure(request{"EXEC"}, result)
	}
	return result.Elems, c.checkErrors(requests, result.Elems)
}

// selectDB selects a database. A server that has only database 0 need not support SELECT.
func (c *checkConn) selectDB(db int) error {
	if db == c.db {
		return nil
	}
	c.db = db
	_, err := c.doOne(request{"SELECT", strconv.Itoa(db)})
	return err
}

// doGroups sends groups of requests in one pipeline and returns the replies in the same grouping. It fails on an
// unexpected error reply.
func (c *checkConn) doGroups(groups [][]request) ([][]client.Value, error) {
	requests := slices.Concat(groups...)
	replies, err := c.do(requests...)
	if err != nil {
		return nil, err
	}
	grouped, rest := make([][]client.Value, len(groups)), replies
	for i, g := range groups {
		grouped[i], rest = rest[:len(g)], rest[len(g):]
	}
	return grouped, c.checkErrors(requests, replies)
}

func (c *checkConn) doOne(r request) (client.Value, error) {
	replies, err := c.doGroups([][]request{{r}})
	if err != nil {
		return client.Value{}, err
	}
	return replies[0][0], nil
}

// dataErrors lists the starts of the errors that a probe gets if its key has been deleted or replaced.
var dataErrors = []string{
	"WRONGTYPE", "NOGROUP", "ERR no such key", "Existing key has wrong Redis type", "ERR not found",
	"CMS: key does not exist", "TopK: key does not exist", "ERR T-Digest: key does not exist",
	"ERR WRONGTYPE", "ERR TSDB: the key does not exist",
}

// checkErrors returns the first error reply that is unrelated to the data, such as a missing permission.
func (c *checkConn) checkErrors(requests []request, replies []client.Value) error {
	for i, v := range replies {
		isDataError := slices.ContainsFunc(dataErrors, func(start string) bool { return hasErrorPrefix(v, start) }) ||
			requests[i][0] == "FUNCTION" && isUnknownCommand(v)
		if v.Kind == client.Error && !isDataError {
			return c.failure(requests[i], v)
		}
	}
	return nil
}

func (c *checkConn) failure(r request, v client.Value) error {
	if string(v.Text) == string(reply.ErrTooLarge) {
		return fmt.Errorf("the elements of %.100q are too large for one reply; raise the limit with `CONFIG SET "+
			"proto-max-reply-len 2gb` on the cluster, and check again", r[min(1, len(r)-1)])
	}
	return fmt.Errorf("%s replied to %s with: %w", c.name, r[0], reply.Error(v.Text[:min(len(v.Text), 200)]))
}

// scan calls f with a probe for each key of the selected database, a page at a time.
func (c *checkConn) scan(f func([]probe) error) error {
	for cursor := "0"; ; {
		page, err := c.doOne(request{"SCAN", cursor, "COUNT", strconv.Itoa(probesPerBatch)})
		if err != nil {
			return err
		}
		if len(page.Elems) != 2 {
			return c.failure(request{"SCAN"}, page)
		}
		var keys []probe
		for _, key := range page.Elems[1].Elems {
			keys = append(keys, probe{kind: probeKey, key: string(key.Text)})
		}
		if cursor, err = string(page.Elems[0].Text), f(keys); err != nil || cursor == "0" {
			return err
		}
	}
}

func hasErrorPrefix(v client.Value, prefix string) bool {
	return v.Kind == client.Error && strings.HasPrefix(string(v.Text), prefix)
}

func isUnknownCommand(v client.Value) bool { return hasErrorPrefix(v, "ERR unknown command") }
