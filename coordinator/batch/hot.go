package batch

import (
	"bytes"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

// Batches that write the same key can only commit one after another, however many of them are running. Starting one
// early merely makes it smaller. The calls on a hot key therefore form a group, which runs one batch at a time, and
// collects the next one for as long as that takes. Calls outside the group do not wait for it.

const (
	// A key is hot once minOverlaps of its calls in batches that span nodes have each overlapped with that of another
	// client. They must occur among maxSampledKeys keys, so that random keys are never found hot.
	minOverlaps    = 3
	maxSampledKeys = 128
	// maxKeysPerSample limits the work of sampling one batch.
	maxKeysPerSample = 32

	// maxGroups limits the groups of an event loop. Further hot keys use ordinary batches.
	maxGroups = 16
	// maxGroupKeys is how many keys a group records before it forgets those that it has seen only once.
	maxGroupKeys = 2048
	// groupMillis is how long a group accepts calls after one of its keys was last found hot.
	groupMillis = 2000
)

// group holds the calls of one kind that use a hot key, or that share a key with a recent call of the group.
type group[C Client] struct {
	queue[C]
	foundAt int64          // in Unix milliseconds
	uses    map[uint64]int // the number of recent calls, by the hash of a key

	hottest     []byte // the key with the most uses
	hottestHash uint64
}

// expired reports whether the group accepts no more calls. A call's time may be slightly before foundAt.
func (g *group[C]) expired(now int64) bool { return max(now-g.foundAt, g.foundAt-now) >= groupMillis }

// record counts one use of a key.
func (g *group[C]) record(k hashedKey) {
	for len(g.uses) >= maxGroupKeys {
		for hash, n := range g.uses {
			if g.uses[hash] = n / 2; n == 1 {
				delete(g.uses, hash)
			}
		}
	}
	g.uses[k.hash]++
	if k.name != nil && g.uses[k.hash] > g.uses[g.hottestHash] {
		g.hottest, g.hottestHash = bytes.Clone(k.name), k.hash
	}
}

type hashedKey struct {
	name []byte
	hash uint64
}

// sampledCall is a call that has ended.
type sampledCall[C Client] struct {
	client           C
	beganAt, endedAt int64 // in Unix milliseconds
	waited           bool  // for another transaction's lock
}

// keySample describes the sampled calls on a key.
type keySample[C Client] struct {
	latest   sampledCall[C]
	overlaps int
}

// hotKeys finds an event loop's hot keys, and holds their groups.
type hotKeys[C Client] struct {
	groups  []*group[C] // oldest first
	samples map[uint64]keySample[C]

	// Memory for keysOf. Its size is limited by MaxCallBytes.
	keys      []hashedKey
	positions []command.KeyPos
}

// keysOf returns the keys that a call declares, which are valid until it is called again. A script that declares none
// has the first key that it uses, and an unnamed key for the script itself, because its other keys are unknown.
func (h *hotKeys[C]) keysOf(k kind, call *saga.Call) (keys []hashedKey, declared bool) {
	clear(h.keys)
	h.keys = h.keys[:0]
	seed := uint64(call.DB)<<8 | uint64(call.Out.Proto) // Calls that differ in these cannot share a batch.
	h.addKeys(call.Cmd, call.Args, seed)
	for _, q := range call.Queue {
		h.addKeys(q.Cmd, q.Args, seed)
	}
	if len(h.keys) > 0 || k != scriptCalls {
		return h.keys, true
	}
	if call.FirstKey != nil {
		h.keys = append(h.keys, hashedKey{call.FirstKey, xxh3.HashSeed(call.FirstKey, seed)})
	}
	h.keys = append(h.keys, hashedKey{hash: xxh3.HashSeed(call.Args[1], seed)})
	return h.keys, false
}

func (h *hotKeys[C]) addKeys(cmd *command.Info, args [][]byte, seed uint64) {
	h.positions, _ = command.Keys(cmd, args, h.positions[:0]) // On error, the call uses no keys.
	for _, p := range h.positions {
		h.keys = append(h.keys, hashedKey{args[p.Pos], xxh3.HashSeed(args[p.Pos], seed)})
	}
}

// find returns the oldest group that has one of the keys, or nil. If two groups have keys in common, the older one
// therefore takes over the calls of the other.
func (h *hotKeys[C]) find(k kind, now int64, keys ...hashedKey) *group[C] {
	for _, g := range h.groups {
		has := func(key hashedKey) bool { return g.uses[key.hash] > 0 }
		if g.kind == k && !g.expired(now) && slices.ContainsFunc(keys, has) {
			return g
		}
	}
	return nil
}

// groupOf returns the group of a call, or nil. It adds the call's keys to that group.
func (h *hotKeys[C]) groupOf(k kind, call *saga.Call) *group[C] {
	if len(h.groups) == 0 || !k.formsGroups() {
		return nil
	}
	keys, _ := h.keysOf(k, call)
	g := h.find(k, call.Now, keys...)
	if g == nil {
		h.dropExpired(call.Now)
		return nil
	}
	for _, key := range keys {
		if call.Delegation == nil || g.uses[key.hash] == 0 { // Delegated calls would favour the keys of this node.
			g.record(key)
		}
	}
	return g
}

func (h *hotKeys[C]) dropExpired(now int64) {
	h.groups = slices.DeleteFunc(h.groups, func(g *group[C]) bool {
		return g.expired(now) && g.collecting == nil && len(g.running) == 0
	})
}

// sample looks for hot keys in a batch that has spanned nodes and has just ended.
func (h *hotKeys[C]) sample(b *Batch[C], e Ending) {
	// A batch of few calls rarely waits unless it has a hot key. The other calls on that key may be those of other
	// event loops, and a script need not have declared it.
	waited := e.Waited && len(b.members) <= lightLoadCalls
	if len(h.samples) >= maxSampledKeys {
		clear(h.samples)
	}
	for i, budget := 0, maxKeysPerSample; i < len(b.members) && budget > 0; i++ {
		call := &b.calls.Calls[i]
		keys, declared := h.keysOf(b.queue.kind, call)
		if !declared && b.queue.serial {
			continue // The script may span nodes only because its group has kept it from the owner of its first key.
		}
		sampled := sampledCall[C]{b.members[i].client, call.Now, e.Now, waited}
		for _, key := range keys[:min(len(keys), budget)] {
			if (key.name != nil || waited) && h.isHot(key.hash, sampled) {
				h.startGroup(b.queue, key, e.Now)
				return
			}
		}
		budget -= len(keys)
	}
}

// isHot records a call on a key, and reports whether that makes the key hot.
func (h *hotKeys[C]) isHot(hash uint64, call sampledCall[C]) bool {
	s, known := h.samples[hash]
	switch {
	case !known, call == s.latest:
	case call.waited, call.beganAt <= s.latest.endedAt && call.client != s.latest.client:
		s.overlaps++
	case call.beganAt > s.latest.endedAt:
		s.overlaps = 0
	}
	isHot := s.overlaps == minOverlaps
	if isHot {
		clear(h.samples) // The other keys of these calls will join the same group.
		s.overlaps--     // One more overlap prolongs the group, or starts it again.
	}
	h.samples[hash] = keySample[C]{call, s.overlaps}
	return isHot
}

// startGroup starts or prolongs the group of a key that has been found hot in a batch of q.
func (h *hotKeys[C]) startGroup(q *queue[C], key hashedKey, now int64) {
	h.dropExpired(now)
	if g := h.find(q.kind, now, key); g != nil {
		g.foundAt = now
	} else if len(h.groups) < maxGroups {
		g = &group[C]{
			queue:   queue[C]{kind: q.kind, maxCalls: q.maxCalls, serial: true},
			foundAt: now, uses: map[uint64]int{},
		}
		g.record(key)
		h.groups = append(h.groups, g)
	}
}
