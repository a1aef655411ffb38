package history

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	minTTL, maxTTL = 5 * time.Millisecond, 200 * time.Millisecond
	// expiryGroups is the number of groups that Expiry uses at a time. A group is replaced after writesPerGroup writes,
	// because a write with an unknown outcome excuses the absence of its keys for the rest of the run.
	expiryGroups   = 8
	writesPerGroup = 8
	// The kinds of keys; see session.key. In a hash, it is one field that expires, and another field stays.
	expiringString = "expiring"
	expiringHash   = "expiring-hash"
)

// expiryTurn writes or reads a group of keys that always have the same value and the same expiry, or a single key.
func expiryTurn(ctx context.Context, s *session) {
	// Short times to live are the most common, because they expire while the write is still in progress.
	ttl := minTTL + time.Duration(s.rand.Float64()*s.rand.Float64()*float64(maxTTL-minTTL)).Truncate(time.Millisecond)
	switch s.rand.IntN(6) {
	case 0, 1:
		s.do(s.readGroup(s.expiringGroup(0)))
	case 2:
		s.do(s.writeGroup(s.expiringGroup(1), ttl))
	case 3: // A single-key command runs at its shard's time, which no coordinator checks.
		value := s.unique()
		key := s.key(expiringString, strings.ReplaceAll(value, ".", "-")) // The key is a group of its own.
		write := s.pipeline(setExpiring(key, value, ttl), readDeadline(key))[0]
		s.readAsExpiring(ctx, write, ttl, func() request { return readExpiring(key) })
	default:
		keys := s.expiringGroup(1)
		s.readAsExpiring(ctx, s.do(s.writeGroup(keys, ttl)), ttl, func() request { return s.readGroup(keys) })
	}
}

// readAsExpiring makes a few reads, of which the first starts shortly before the keys of a write expire.
func (s *session) readAsExpiring(ctx context.Context, write *Op, ttl time.Duration, read func() request) {
	lead := pick(s, []time.Duration{2 * time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond})
	for i := range time.Duration(3) {
		if s.socket == nil || !sleep(ctx, time.Until(write.Start.Add(ttl-lead+i*lead))) {
			return
		}
		s.do(read())
	}
}

func setExpiring(key, value string, ttl time.Duration) request {
	millis := strconv.FormatInt(ttl.Milliseconds(), 10)
	r := plain(client.Simple, "SET", key, value, "PX", millis)
	if isExpiringHash(key) {
		r = plain(client.Int, "HSETEX", key, "PX", millis, "FIELDS", "1", "f", value)
	}
	r.steps = []step{{kind: stepSetExpiring, key: key, value: value, ttl: ttl}}
	return r
}

// expiringGroup returns the keys of a random active group, and counts the given number of writes against it.
func (s *session) expiringGroup(writes int64) (keys []string) {
	i, kind := s.rand.Int64N(expiryGroups), expiringString
	if i%4 == 0 {
		kind = expiringHash
	}
	group := s.run.expiryWrites[i].Add(writes)/writesPerGroup*expiryGroups + i
	for member := range groupSize {
		keys = append(keys, s.key(kind, fmt.Sprintf("%d.%d", group, member)))
	}
	return keys
}

func isExpiringHash(key string) bool { return strings.HasPrefix(key, expiringHash) }

func (s *session) writeGroup(keys []string, ttl time.Duration) request {
	value := s.unique()
	var parts []request
	msetex := plain(client.Int, "MSETEX", strconv.Itoa(len(keys)))
	for _, key := range keys {
		if isExpiringHash(key) {
			parts = append(parts, plain(client.Int, "HSET", key, "permanent", "v"))
		}
		set := setExpiring(key, value, ttl)
		if parts = append(parts, set); s.oneIn(3) {
			parts = append(parts, readDeadline(key))
		}
		msetex.commands[0], msetex.steps = append(msetex.commands[0], key, value), append(msetex.steps, set.steps...)
	}
	if !isExpiringHash(keys[0]) && s.oneIn(3) {
		msetex.commands[0] = append(msetex.commands[0], "PX", strconv.FormatInt(ttl.Milliseconds(), 10))
		return msetex
	}
	return s.atomically(s.maybeWithTime(parts)...)
}

func (s *session) readGroup(group []string) request {
	keys := slices.Clone(group)
	s.rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	var parts []request
	for _, key := range keys {
		parts = append(parts, readExpiring(key))
	}
	switch choice := s.rand.IntN(8); {
	case choice == 0:
		return parts[0]
	case choice <= 2 && !isExpiringHash(keys[0]):
		r := combine(parts)
		r.commands = [][]string{append([]string{"MGET"}, keys...)}
		return r
	case choice == 3 && !isExpiringHash(keys[0]):
		return countExisting(keys)
	case choice <= 5:
		return s.atomically(parts...)
	}
	for _, key := range keys {
		parts = append(parts, readDeadline(key), readTTL(key))
	}
	return s.atomically(s.maybeWithTime(parts)...)
}

// maybeWithTime sometimes inserts TIME among the commands of a transaction or script.
func (s *session) maybeWithTime(parts []request) []request {
	if !s.oneIn(3) {
		return parts
	}
	return slices.Insert(parts, s.rand.IntN(len(parts)+1), command(step{kind: stepTime}, decodeTime, "TIME"))
}

func decodeTime(v client.Value, s *step) bool {
	var seconds, micros step
	if len(v.Elems) != 2 || !decodeInteger(v.Elems[0], &seconds) || !decodeInteger(v.Elems[1], &micros) {
		return false
	}
	s.version = seconds.version*1e6 + micros.version
	return true
}

func decodeInteger(v client.Value, s *step) bool {
	n, err := strconv.Atoi(string(v.Text))
	s.version = n
	return err == nil
}

func readExpiring(key string) request {
	if isExpiringHash(key) {
		return command(step{kind: stepGetExpiring, key: key}, decodeValue, "HGET", key, "f")
	}
	return command(step{kind: stepGetExpiring, key: key}, decodeValue, "GET", key)
}

func readDeadline(key string) request { return readMillis(stepDeadline, "PEXPIRETIME", key) }

func readTTL(key string) request { return readMillis(stepTTL, "PTTL", key) }

// readMillis returns the named command for a string, and its counterpart for the field of a hash.
func readMillis(kind stepKind, name, key string) request {
	if !isExpiringHash(key) {
		return command(step{kind: kind, key: key}, decodeInteger, name, key)
	}
	return command(step{kind: kind, key: key}, func(v client.Value, s *step) bool {
		return len(v.Elems) == 1 && decodeInteger(v.Elems[0], s)
	}, "H"+name, key, "FIELDS", "1", "f")
}

// countExisting returns an EXISTS of several keys. It has a step for each, so that the loss of any key is noticed.
func countExisting(keys []string) request {
	r := request{commands: [][]string{append([]string{"EXISTS"}, keys...)}}
	for _, key := range keys {
		r.steps = append(r.steps, step{kind: stepExisting, key: key})
	}
	r.decode = func(v client.Value, steps []step) bool {
		steps[0].observed = true
		return decodeCount(v, &steps[0])
	}
	return r
}
