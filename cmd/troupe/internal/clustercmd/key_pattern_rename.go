package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

const (
	// minIdleSeconds is how long the matching keys must have been unused. An idle BullMQ worker polls every 5 seconds.
	minIdleSeconds = 10
	// renameBatchKeys is the COUNT of each SCAN, and therefore about the largest number of commands in a pipeline.
	renameBatchKeys = 1000
)

// patternRename changes a key pattern whose keys exist. It gives them temporary names with a hash tag, to which no
// pattern applies, changes the pattern, and restores the names.
//
// Its only write is RENAMENX, so every value is in the cluster under exactly one of its two names at all times. The
// names are its only state, so a second run completes one that was interrupted.
type patternRename struct {
	node     *cli.NodeClient
	pattern  *topology.KeyPattern
	verb     string // "add" or "remove"
	progress progressLine
}

// run makes the change. It tries to restore the names even if the change fails or ctx is cancelled.
func (r *patternRename) run(ctx context.Context) error {
	info, err := r.node.Call("INFO", "cluster", "memory")
	switch {
	case err != nil:
		return err
	case strings.Contains(info, "cluster_enabled:1"):
		return errors.New("SCAN on the cluster-mode port misses the keys of other nodes; pass the main port to --port")
	case !strings.Contains(info, "maxmemory_policy:noeviction"):
		return errors.New("a node could evict keys when it receives the renamed ones; set maxmemory-policy to " +
			"noeviction with CONFIG SET until this command has finished")
	}
	changeErr := r.change(ctx)
	if err := r.restoreNames(context.WithoutCancel(ctx)); err != nil {
		return fmt.Errorf("%w\nNo key was deleted, but some may still have temporary names that begin with %s. Keep "+
			"the application stopped, and run the same command again", errors.Join(changeErr, err), r.prefix())
	}
	if changeErr != nil {
		return fmt.Errorf("%w\nAll keys have their original names", changeErr)
	}
	return nil
}

// change renames the matching keys and changes the pattern, unless an earlier run has done so.
func (r *patternRename) change(ctx context.Context) error {
	st, err := r.node.Status()
	if err != nil || slices.Contains(st.KeyPatterns, r.pattern.String()) == (r.verb == "add") {
		return err
	}
	check := keyPass{
		label: "Checked", glob: r.pattern.String() + "*",
		selects: func(key string) bool { return slot.Applies(r.pattern, []byte(key)) },
		command: func(key string) []string { return []string{"OBJECT", "IDLETIME", key} }, least: minIdleSeconds,
		problem: fmt.Sprintf("was used in the last %d seconds; stop all clients that use these keys, including "+
			"dashboards, wait that long, and run the command again", minIdleSeconds),
	}
	if err := r.visit(ctx, &check); err != nil {
		return err
	}
	if err := r.visit(ctx, &keyPass{
		label: "Renamed", glob: check.glob, selects: check.selects,
		command: func(key string) []string { return []string{"RENAMENX", key, r.temporaryName(key)} }, least: 1,
		problem: "was created again after it had been renamed",
	}); err != nil {
		return err
	}
	_, err = r.node.Call("TROUPE", "KEY-PATTERN", r.verb, r.pattern.String())
	return err
}

func (r *patternRename) restoreNames(ctx context.Context) error {
	return r.visit(ctx, &keyPass{
		label: "Restored the names of", glob: strings.ReplaceAll(r.prefix(), "*", `\*`) + "{*",
		selects: func(key string) bool { return slot.Applies(r.pattern, []byte(originalName(key))) },
		command: func(key string) []string { return []string{"RENAMENX", key, originalName(key)} }, least: 1,
		problem: "cannot get its name back, because a client has created a key with that name; compare the two, " +
			"and delete the one that you do not need",
	})
}

func (r *patternRename) prefix() string { return "troupe-renamed:" + r.pattern.String() }

// temporaryName returns a name that usually has the slot of the key after the change, so that its value moves once.
func (r *patternRename) temporaryName(key string) string {
	tag := key
	if r.verb == "add" {
		tag = key[:r.pattern.Match([]byte(key))]
	}
	return r.prefix() + "{" + strings.ReplaceAll(tag, "}", "_") + "}" + key
}

// originalName is the inverse of temporaryName. It relies on the fact that a pattern contains no brace.
func originalName(temporary string) string {
	_, key, _ := strings.Cut(temporary, "}")
	return key
}

// keyPass sends one command for each key, in all databases, that matches glob and satisfies selects.
type keyPass struct {
	label   string // begins the line of progress
	glob    string
	selects func(key string) bool
	command func(key string) []string
	least   int    // the lowest reply that means success
	problem string // what a lower reply says about the key

	succeeded int64
	failure   error // that of the first key with a lower reply; the pass continues with the other keys
}

// visit runs a pass.
func (r *patternRename) visit(ctx context.Context, p *keyPass) error {
	for db := 0; ; db++ {
		_, err := r.node.Call("SELECT", strconv.Itoa(db))
		if err != nil && strings.Contains(err.Error(), "DB index is out of range") {
			return p.failure
		}
		if err == nil {
			err = r.visitDatabase(ctx, p, db)
		}
		if err != nil {
			r.node.Close() // The connection may have unread replies.
			return err
		}
	}
}

func (r *patternRename) visitDatabase(ctx context.Context, p *keyPass, db int) error {
	for cursor := "0"; ctx.Err() == nil; {
		v, err := r.node.Query("SCAN", cursor, "MATCH", p.glob, "COUNT", strconv.Itoa(renameBatchKeys))
		if err != nil || len(v.Elems) != 2 {
			return cmp.Or(err, errors.New("the reply to SCAN is malformed"))
		}
		keys := slices.DeleteFunc(v.Elems[1].Elems, func(key client.Value) bool { return !p.selects(string(key.Text)) })
		if err := p.send(r.node, db, keys); err != nil {
			return err
		}
		if p.succeeded > 0 {
			r.progress.show(p.label + " " + cli.FormatKeys(p.succeeded) + ".")
		}
		cursor = string(v.Elems[0].Text)
		if cursor == "0" {
			return nil
		}
	}
	return context.Cause(ctx)
}

// send sends the commands for some keys as one pipeline, and reads their replies.
func (p *keyPass) send(node *cli.NodeClient, db int, keys []client.Value) error {
	var batch []byte
	for _, key := range keys {
		batch = client.AppendCommand(batch, p.command(string(key.Text))...)
	}
	if err := node.Conn.SendRaw(batch); err != nil {
		return err
	}
	for _, key := range keys {
		v, err := node.Conn.Read(cli.ReplyTimeout + node.ExtraReplyTime)
		n, notNumber := strconv.Atoi(string(v.Text))
		switch {
		case err != nil:
			return fmt.Errorf("the connection to the node at %s failed: %w", node.Addr(), err)
		case v.Kind == client.Error && string(v.Text) != "ERR no such key":
			return fmt.Errorf("key %s in database %d: %w", client.Quote(key.Text), db,
				node.ExplainError(string(v.Text)))
		case notNumber != nil: // The key has expired, or SCAN has returned it twice.
		case n >= p.least:
			p.succeeded++
		case p.failure == nil:
			p.failure = fmt.Errorf("key %s in database %d %s", client.Quote(key.Text), db, p.problem)
		}
	}
	return nil
}
