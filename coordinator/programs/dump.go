package programs

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/generic"
)

var dumpCommands = []saga.Command{
	{Spec: &dumpSpec, Run: dumpKey, SharesLocks: alwaysShared},
	{Spec: &restoreSpec, Run: restore},
	{Spec: &restoreAskingSpec, Run: restore},
	{Spec: &migrateSpec, Run: migrate, Dynamic: true},
}

var dumpSpec = command.Spec{
	Name:       "dump",
	Number:     322,
	Group:      command.GroupGeneric,
	Since:      "2.6.0",
	Summary:    "Serializes a value into a payload for RESTORE",
	Complexity: "O(N), where N is the size of the value in bytes",
	Arity:      2,
	Flags:      command.ReadOnly,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var restoreAskingSpec = func() command.Spec {
	r := restoreSpec
	r.Name = "restore-asking"
	r.Number = 324
	r.Group = command.GroupServer
	r.Since = "3.0.0"
	r.Flags |= command.Asking
	r.SysCmd = true
	r.Summary = "Variant of RESTORE that MIGRATE sends between Redis Cluster nodes"
	return r
}()

func dumpKey(t *saga.Tx) {
	const typicalPayloadBytes = 1 << 10
	payload, _, exists := dumpPayload(t, t.Buffer(typicalPayloadBytes), t.Args[1])
	if !exists {
		t.Out.Null()
		return
	}
	t.Out.Bulk(payload)
}

// dumpPayload returns the DUMP payload of a key and its TTL in milliseconds, or 0 if the key does not expire. It uses
// the memory of buf if that suffices. It reads the value in chunks with the internal command ~dump. If there is more
// than one chunk, the program restarts off the event loop.
func dumpPayload(t *saga.Tx, buf, key []byte) (payload []byte, ttl int64, exists bool) {
	payload, from := buf[:0], t.Mark()
	var reserved peakText
	for cursor := int64(0); ; {
		v, _ := reply.Parse(t.DoOne(t.Find("~dump"), nil, key, num.AppendInt(t.Buffer(maxIntBytes), cursor)))
		if v.Bulk == nil {
			return nil, 0, false
		}
		reserved.reserve(t, len(payload)+len(v.Bulk))
		payload = bulk.Append(payload, v.Bulk[generic.DumpHeader:])
		if cursor = int64(binary.LittleEndian.Uint64(v.Bulk)); cursor == 0 {
			return rdb.AppendFooter(payload), int64(binary.LittleEndian.Uint64(v.Bulk[8:])), true
		}
		t.Mode().RestartIfOnEventLoop()
		t.DropReplies(from) // the chunk has been copied into payload
	}
}

var restoreSpec = command.Spec{
	Name:       "restore",
	Number:     323,
	Group:      command.GroupGeneric,
	Since:      "2.6.0",
	Summary:    "Recreates a key from a DUMP payload",
	Complexity: "O(N), where N is the size of the value in bytes, plus O(M*log(M)) for a sorted set of M members",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Keys:       command.Key1(command.OW | command.Update),
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "ttl", Type: command.ArgInteger},
		{Name: "serialized-value", Type: command.ArgString},
		{Name: "replace", Type: command.ArgPureToken, Token: "REPLACE", Since: "3.0.0", Optional: true},
		{Name: "absttl", Type: command.ArgPureToken, Token: "ABSTTL", Since: "5.0.0", Optional: true},
		{Name: "seconds", Type: command.ArgInteger, Token: "IDLETIME", Since: "5.0.0", Optional: true},
		{Name: "frequency", Type: command.ArgInteger, Token: "FREQ", Since: "5.0.0", Optional: true},
	},
	History: []command.Change{
		{Since: "3.0.0", Description: "Adds the `REPLACE` option."},
		{Since: "5.0.0", Description: "Adds the `ABSTTL` option."},
		{Since: "5.0.0", Description: "Adds the `IDLETIME` and `FREQ` options."},
	},
}

const (
	errBusyKey  reply.Error = "BUSYKEY Target key name already exists."
	errIdleTime reply.Error = "ERR Invalid IDLETIME value, must be >= 0"
	errFreq     reply.Error = "ERR Invalid FREQ value, must be >= 0 and <= 255"
	errTTL      reply.Error = "ERR Invalid TTL value, must be >= 0"
	errFooter   reply.Error = "ERR DUMP payload version or checksum are wrong"
	errPayload  reply.Error = "ERR Bad data format"
	errTooLarge reply.Error = "OOM command not allowed when used memory > 'maxmemory'."
)

// maxInlinePayload is the payload size in bytes above which RESTORE moves off the event loop.
const maxInlinePayload = 128 << 10

func restore(t *saga.Tx) {
	opts, errReply := parseRestore(t.Args)
	if errReply != "" {
		t.Out.Error(errReply)
		return
	}
	if len(t.Args[3]) > maxInlinePayload {
		t.Mode().RestartIfOnEventLoop()
	}
	key := t.Args[1]
	exists := keyExists(t, key)
	if exists && !opts.replace {
		t.Out.Error(errBusyKey)
		return
	}
	ttl, ok := num.ParseInt(t.Args[2])
	switch {
	case !ok:
		t.Out.Error(reply.ErrNotInteger)
		return
	case ttl < 0:
		t.Out.Error(errTTL)
		return
	}
	entry := keyspace.Entry{Name: key, DB: uint8(t.DB)}
	if opts.absolute {
		entry.Expiry, ttl = ttl, 0
	}
	onlyChunk, chunks, err := validatePayload(t, &entry)
	switch {
	case errors.Is(err, rdb.ErrFooter):
		t.Out.Error(errFooter)
		return
	case errors.Is(err, rdb.ErrTooLarge):
		t.Out.Error(errTooLarge)
		return
	case errors.Is(err, rdb.ErrUnsupported):
		t.Out.Error(errPayload + ": " + reply.Error(errors.Unwrap(err).Error()))
		return
	case err != nil:
		t.Out.Error(errPayload)
		return
	}
	t.Out.OK()
	finalArgs := append([][]byte{num.AppendInt(nil, ttl), num.AppendInt(nil, opts.accessInfo(t))}, t.Args[4:]...)
	switch {
	case entry.Expiry != 0 && entry.Expiry <= t.Now() && !t.Env().Shards.Config().NoExpiry:
		t.DoAtPrepare([]saga.Step{
			{Cmd: t.Find("~drop"), Args: [][]byte{nil, key, []byte("del"), []byte("expired")}, Key: 1},
		})
	case chunks == 1:
		t.DoAtPrepare([]saga.Step{
			{Cmd: t.Find("~load"), Args: append([][]byte{nil, key, onlyChunk}, finalArgs...), Key: 1},
		})
	default:
		loadChunks(t, &entry, chunks, finalArgs)
	}
}

// validatePayload decodes the payload and counts its chunks. If there is exactly one, it also returns that chunk;
// otherwise the caller must ignore onlyChunk. Multiple chunks are not kept, because a payload may expand to far more
// than its own size.
func validatePayload(t *saga.Tx, entry *keyspace.Entry) (onlyChunk []byte, chunks int, err error) {
	err = rdb.ReadPayload(t.Args[3], entry, t.Env().Shards.Config(), restoreLimit(t), false, func(ops []byte) []byte {
		onlyChunk = ops
		if chunks++; chunks == 2 {
			t.Mode().RestartIfOnEventLoop() // a short payload can expand to a large value
		}
		return ops
	})
	return onlyChunk, chunks, err
}

// Like any other write, RESTORE may exceed maxmemory by about the size of its request: restoreGrowth times the payload,
// plus restoreSlack bytes.
const (
	restoreGrowth = 4
	restoreSlack  = 1 << 20
)

// restoreLimit returns the number of bytes of memory that the restored value may use, or 0 if there is no limit.
func restoreLimit(t *saga.Tx) int64 {
	cfg := t.Env().Shards.Config()
	available := cfg.MaxMemory
	if available == 0 {
		return 0
	}
	if cfg.Policy == keyspace.NoEviction {
		available -= t.Env().Shards.Memory.Used()
	}
	return max(available, restoreGrowth*int64(len(t.Args[3]))+restoreSlack)
}

// loadChunks stores a value that consists of several chunks. The payload must already have been validated.
func loadChunks(t *saga.Tx, entry *keyspace.Entry, chunks int, finalArgs [][]byte) {
	_ = rdb.ReadPayload(t.Args[3], entry, t.Env().Shards.Config(), 0, true, func(ops []byte) []byte {
		args := [][]byte{nil, entry.Name, ops}
		if chunks--; chunks == 0 {
			args = append(args, finalArgs...)
		}
		t.DoOne(t.Find("~load"), args...)
		return nil
	})
}

type restoreOptions struct {
	replace, absolute bool
	idle, frequency   int64 // -1 if not given
}

// accessInfo returns the access argument of ~load: the frequency under an LFU policy, and the idle time otherwise.
func (o *restoreOptions) accessInfo(t *saga.Tx) int64 {
	if t.Env().Shards.Config().LFU {
		return o.frequency
	}
	return o.idle
}

func parseRestore(args [][]byte) (opts restoreOptions, errReply reply.Error) {
	opts.idle, opts.frequency = -1, -1
	for i := 4; i < len(args); i++ {
		isOption := func(arg string) bool { return engine.IsKeyword(args[i], arg) }
		hasNext, ok := i+1 < len(args), true
		switch {
		case isOption("REPLACE"):
			opts.replace = true
		case isOption("ABSTTL"):
			opts.absolute = true
		case isOption("IDLETIME") && hasNext && opts.frequency < 0:
			i++
			if opts.idle, ok = num.ParseInt(args[i]); ok && opts.idle < 0 {
				return opts, errIdleTime
			}
		case isOption("FREQ") && hasNext && opts.idle < 0:
			i++
			if opts.frequency, ok = num.ParseInt(args[i]); ok && (opts.frequency < 0 || opts.frequency > 255) {
				return opts, errFreq
			}
		default:
			return opts, reply.ErrSyntax
		}
		if !ok {
			return opts, reply.ErrNotInteger
		}
	}
	return opts, ""
}
