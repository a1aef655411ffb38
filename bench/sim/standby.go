package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// withStandby adds a variant of each named scenario, in which a second cluster follows the first one's backups while
// both suffer the scenario's faults.
func withStandby(scenarios []*Scenario, names ...string) []*Scenario {
	for _, name := range names {
		s := *scenarios[slices.IndexFunc(scenarios, func(s *Scenario) bool { return s.Name == name })]
		s.Name, s.backups, s.standby = "standby-"+name, true, true
		s.allShards, s.clients = false, 3
		scenarios = append(scenarios, &s)
	}
	return scenarios
}

// standbyCluster is a cluster that follows the archive of another. It has the same name and backup-url.
type standbyCluster struct {
	*cluster
	source      *cluster
	faults      sync.WaitGroup
	readers     sync.WaitGroup
	stopReaders context.CancelFunc
	reads       atomic.Int64 // those that have succeeded
	sawRule     atomic.Bool  // see readRule
	sawIndex    atomic.Bool  // see searchAccounts
}

// startStandby creates a standby with other shards than c has, and injects its faults in the background.
func (c *cluster) startStandby(splits bool) *standbyCluster {
	scenario, r := *c.scenario, rand.New(rand.NewPCG(c.random.Uint64(), 0))
	if strings.Contains(scenario.Name, "key-pattern") { // An operator cannot change a standby's key patterns.
		scenario.faults = crashes
	}
	s := &standbyCluster{source: c, cluster: &cluster{
		scenario: &scenario, runNode: c.runNode, journal: c.journal, random: r, net: c.net, clients: c.clients,
		store: c.store, sharedLoops: c.sharedLoops, slots: unevenSlots(r.Uint64(), pick(r, []int{3, 7, 12})),
		isStandby: true,
	}}
	for range pick(r, scenario.Nodes) {
		s.addMachine()
	}
	for range scenario.Witnesses {
		s.addMachine().witness = true
	}
	for _, m := range s.machines {
		s.restart(m)
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stopReaders = stop
	if !s.settle() || !s.rebalance() {
		return s
	}
	s.insist(s.running()[0], "TROUPE", "STANDBY", "START", "/archive")
	for _, m := range s.machines {
		s.readers.Go(func() { s.read(ctx, m) })
		if slices.Contains(scenario.workloads, history.Labels) {
			s.readers.Go(func() { s.readRule(ctx, m) })
		}
		if slices.Contains(scenario.workloads, history.Search) {
			s.readers.Go(func() { s.searchAccounts(ctx, m) })
		}
	}
	// A standby without any point loads the newest, whose balances would not add up once the source has lost data.
	if scenario.MayLoseData {
		s.retry("the first load", func() error {
			_, err := s.command(s.running()[0], "EXISTS", accountKey(0))
			return err
		})
	}
	s.faults.Go(func() { s.injectFaults(splits) })
	return s
}

// read checks that reads through one node see whole transfers and, unless the standby loses data, never an earlier
// point than before.
func (s *standbyCluster) read(ctx context.Context, m *machine) {
	client := s.connect(m)
	defer func() { client.close() }()
	mayGoBack := s.scenario.MayLoseData || strings.Contains(s.scenario.Name, "blackout")
	for seen := 0; ctx.Err() == nil; time.Sleep(thinkTime) {
		mget := []string{"MGET"}
		for account := range ledgerAccounts {
			mget = append(mget, accountKey(account))
		}
		from := max(seen-1, 0)
		for number := from; number < from+readEntries; number++ {
			mget = append(mget, entryKey(0, number))
		}
		v, err := client.do(mget...)
		if err != nil {
			client.close()
			client = s.connect(m)
			continue
		}
		sum, present := 0, 0
		for i, value := range v.Elems {
			if i < ledgerAccounts {
				balance, _ := strconv.Atoi(string(value.Text)) // An account that is missing has the balance 0.
				sum += balance
			} else if len(value.Text) > 0 {
				present++
			}
		}
		switch {
		case sum != 0:
			s.journal.fail(fmt.Errorf("a read at %s saw balances that add up to %d", m, sum))
		case slices.ContainsFunc(v.Elems[ledgerAccounts:][:present], isMissing):
			s.journal.fail(fmt.Errorf("a read at %s saw an entry without an earlier one", m))
		case from+present < seen && !mayGoBack:
			s.journal.fail(fmt.Errorf("a read at %s no longer saw %s", m, entryKey(0, from)))
		}
		seen = max(seen, from+present)
		s.reads.Add(1)
	}
}

// readEntries is the number of one writer's entries in each read.
const readEntries = 20

func isMissing(v client.Value) bool { return len(v.Text) == 0 }

// searchAccounts checks that searches through one node see the accounts of history.Search whole. The transaction that
// creates the index also creates the accounts.
func (s *standbyCluster) searchAccounts(ctx context.Context, m *machine) {
	client := s.connect(m)
	defer func() { client.close() }()
	for ; ctx.Err() == nil; time.Sleep(thinkTime) {
		created := s.sawIndex.Load()
		v, err := client.do("FT._LIST")
		if err == nil && len(v.Elems) > 0 {
			v, err = client.do(history.AccountsQuery(string(v.Elems[0].Text))...)
		}
		switch {
		case err != nil:
			client.close()
			client = s.connect(m)
		case history.AccountsHold(v):
			s.sawIndex.Store(true)
		case created || len(v.Elems) > 0:
			s.journal.fail(fmt.Errorf("a search at %s saw only a part of the accounts' changes: %v", m, v))
		}
	}
}

// failOver destroys the source, promotes the standby, and checks that it has what a restore would give.
func (s *standbyCluster) failOver() {
	ctx, a := context.Background(), archive.New(&s.store.objects)
	for _, m := range s.source.running() {
		s.source.crash(m)
	}
	time.Sleep(5 * time.Second) // A request of the source may take effect late.
	last, err := a.Latest(ctx)
	var promotion standby.Promotion
	promoted := err == nil && s.retry("the promotion", func() error {
		text, err := s.command(pick(s.random, s.running()), "TROUPE", "STANDBY", "PROMOTE")
		return errors.Join(err, json.Unmarshal(text, &promotion))
	})
	s.stopReaders()
	if promoted {
		s.journal.event("promoted after %d reads: %+v", s.reads.Load(), promotion)
		err = s.checkPromotion(a, last, promotion)
	}
	if err != nil {
		s.journal.fail(err)
	} else if promoted {
		s.insist(s.running()[0], "SET", entryKey(ledgerWriters, 0), "1")
		s.awaitFinalPoint(a)
	}
}

// checkPromotion compares a promoted standby with the archive, whose newest manifest before the promotion was last.
func (s *standbyCluster) checkPromotion(a *archive.Archive, last *archive.Manifest, p standby.Promotion) error {
	if s.reads.Load() == 0 || slices.Contains(s.scenario.workloads, history.Labels) && !s.sawRule.Load() {
		return errors.New("the standby has served no reads")
	}
	if slices.Contains(s.scenario.workloads, history.Search) && !s.sawIndex.Load() {
		return errors.New("the standby has served no searches")
	}
	if _, err := s.command(s.running()[0], "TROUPE", "STANDBY", "COMPARE"); err != nil {
		return fmt.Errorf("the source's users have not survived the faults: %w", err)
	}
	if last.OwnedSince != 1 {
		return errors.New("the standby has taken the archive over before its promotion")
	}
	if last.LastLoss == 0 && (p.Incomplete != "" || !p.Point.Equal(last.Time)) {
		return fmt.Errorf("the promotion has not reached the last point, of %v", last.Time)
	}
	m, err := a.PointAt(context.Background(), last, p.Point)
	if err != nil {
		return err
	}
	restored, err := restoreLedger(a, m)
	if err != nil {
		return err
	}
	live, err := s.liveLedger()
	if err == nil && !maps.Equal(restored, live) {
		return fmt.Errorf("the %d keys of point %d differ from the standby's %d", len(restored), m.Number, len(live))
	}
	return err
}

// stop ends the readers and the nodes.
func (s *standbyCluster) stop() {
	s.stopReaders()
	s.readers.Wait()
	s.stopAll()
}
