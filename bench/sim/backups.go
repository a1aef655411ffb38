package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// checkedPoints is the number of random restore points that a run with backups restores.
const checkedPoints = 20

// withBackups adds a variant of each named scenario, in which the cluster backs up to a store that is slow and fails.
func withBackups(scenarios []*Scenario, names ...string) []*Scenario {
	for _, name := range names {
		s := *scenarios[slices.IndexFunc(scenarios, func(s *Scenario) bool { return s.Name == name })]
		s.Name, s.backups = "backups-"+name, true
		s.allShards = false // The ledger's keys would confuse those workloads.
		// The ledger also adds load. But a workload whose keys are lost needs many turns before history.Run.Finish
		// gives up on it, and so few clients would not make them in time.
		if !s.MayLoseData {
			s.clients = 3
		}
		scenarios = append(scenarios, &s)
	}
	return scenarios
}

// checkBackups fails the run unless backups have continued, and their points show what the clients saw.
func (c *cluster) checkBackups(l *ledger) {
	c.store.setRepaired(true)
	a := archive.New(&c.store.objects)
	latest, ok := c.awaitFinalPoint(a)
	if !ok {
		return
	}
	// A loss takes acknowledged entries away. A rollback keeps transactions whole, but other losses do not.
	mayLose := c.scenario.MayLoseData || c.scenario.MayLoseLogTails || c.scenario.restoresOldCopy
	mayRollBack := mayLose || len(c.rollbacks) > 0
	var points []*archive.Manifest
	for number := uint64(1); number <= latest; number++ {
		m, err := a.Manifest(context.Background(), number)
		if err != nil {
			c.journal.fail(err)
			return
		}
		if slices.ContainsFunc(m.Events, isGap) && !mayRollBack {
			c.journal.fail(fmt.Errorf("manifest %d has a gap, although the cluster has lost nothing", number))
		}
		if m.IsPoint() {
			points = append(points, m)
		}
	}
	c.journal.event("the archive has %d manifests, of which %d are restore points", latest, len(points))
	c.random.Shuffle(len(points), func(i, j int) { points[i], points[j] = points[j], points[i] })
	for _, m := range points[:min(len(points), checkedPoints)] {
		within := period{c.store.createdAt(archive.ManifestName(m.Number - 1)),
			c.store.createdAt(archive.ManifestName(m.Number))}
		intact := within.to.Before(c.faultsBegan)
		keys, err := restoreLedger(a, m)
		if err == nil && (intact || !mayLose) {
			err = l.checkTransfers(keys)
		}
		if err == nil && (intact || !mayRollBack) {
			err = l.checkOrder(keys, within)
		}
		if err != nil {
			c.journal.fail(fmt.Errorf("restore point %d: %w", m.Number, err))
		}
	}
}

func isGap(e archive.Event) bool { return e.Kind == archive.GapEvent }

// awaitFirstPoint waits until the archive has a restore point.
func (c *cluster) awaitFirstPoint() {
	c.retry("the first restore point", func() error {
		m, err := archive.New(&c.store.objects).Latest(context.Background())
		if err == nil && (m == nil || m.LastPoint.Number == 0) {
			err = errors.New("there is none")
		}
		return err
	})
}

// awaitFinalPoint waits until the newest manifest restores the ledger's keys as the cluster has them, and returns its
// number.
func (c *cluster) awaitFinalPoint(a *archive.Archive) (number uint64, ok bool) {
	ok = c.retry("a restore point with the final state", func() error {
		time.Sleep(time.Second)
		live, err := c.liveLedger()
		if err != nil {
			return err
		}
		m, err := a.Latest(context.Background())
		if m == nil {
			return errors.Join(err, errors.New("the archive has no manifest"))
		}
		restored, err := restoreLedger(a, m)
		if number = m.Number; err == nil && !maps.Equal(restored, live) {
			err = fmt.Errorf("the %d keys of point %d differ from the cluster's %d", len(restored), number, len(live))
		}
		return err
	})
	return number, ok
}

// liveLedger reads the ledger's keys from the cluster. It adds the payloads of the keys of history.ModuleWorkloads, so
// that a comparison with a restore point covers their types.
func (c *cluster) liveLedger() (map[string]string, error) {
	client := c.connect(c.dataNodes()[0])
	defer client.close()
	names, err := client.do("KEYS", "*")
	keys, mget := map[string]string{}, []string{"MGET"}
	for _, name := range names.Elems {
		if key := string(name.Text); isLedgerKey(key) {
			mget = append(mget, key)
		} else if strings.HasPrefix(key, history.ModuleKeyPrefix) {
			payload, err := client.do("DUMP", key)
			if err != nil {
				return nil, err
			}
			keys[key] = string(payload.Text)
		}
	}
	if err != nil || len(mget) == 1 {
		return keys, err
	}
	values, err := client.do(mget...)
	for i, value := range values.Elems {
		keys[mget[1+i]] = string(value.Text)
	}
	return keys, err
}

// restoreLedger is like liveLedger for a restore point. It also checks the rule of history.Labels.
func restoreLedger(a *archive.Archive, m *archive.Manifest) (map[string]string, error) {
	ctx, keys := context.Background(), map[string]string{}
	point, err := a.Download(ctx, m, archive.DownloadOptions{File: &objectstoretest.File{}})
	if err != nil {
		return nil, err
	}
	var encoder rdb.Encoder
	rule := ruleEnds{}
	for i := range m.Ranges {
		ks, err := point.Rebuild(ctx, i, shard.Makers())
		if err != nil {
			return nil, err
		}
		ks.Walk(0, func(r data.Ref) {
			switch name, value := string(ks.Arena.Key(r)), ks.Arena.Val(r); {
			case strings.HasPrefix(name, history.ModuleKeyPrefix):
				keys[name] = payloadOf(&encoder, ks, r)
				if series, ok := ks.Object(r).(*timeseries.Series); ok {
					rule.add(series)
				}
			case !isLedgerKey(name):
			case ks.IsInt(r):
				keys[name] = strconv.FormatInt(int64(binary.LittleEndian.Uint64(value)), 10)
			default:
				keys[name] = string(value)
			}
		})
		ks.Close()
	}
	return keys, rule.check()
}

// payloadOf returns the reply of DUMP for record r.
func payloadOf(e *rdb.Encoder, ks *keyspace.Keyspace, r data.Ref) string {
	e.Reset()
	value, rest := e.Value(nil, ks, r)
	for hasMore := rest != nil; hasMore; {
		value, hasMore = e.More(value, rest, math.MaxInt32)
	}
	return string(rdb.AppendFooter(value))
}
