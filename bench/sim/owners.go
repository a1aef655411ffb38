package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// withOwnerChanges adds a variant of each named scenario, in which an operator moves the archive back and forth between
// two running clusters, while the store fails and the clusters suffer the scenario's faults.
func withOwnerChanges(scenarios []*Scenario, names ...string) []*Scenario {
	for _, name := range names {
		s := *scenarios[slices.IndexFunc(scenarios, func(s *Scenario) bool { return s.Name == "standby-"+name })]
		s.Name, s.newOwners, s.faultCount = "owners-"+name, true, 1
		scenarios = append(scenarios, &s)
	}
	return scenarios
}

// ownerChanges is the number of decisions in a run.
const ownerChanges = 3

// ownerModel is what the operator has decided about an archive.
type ownerModel struct {
	archive *archive.Archive
	// owner must be the only cluster that writes to the archive. other must refuse writes if superseded is set.
	owner, other *cluster
	superseded   bool
	ownerIDs     []string // of all owners so far, in order
}

// changeOwners makes a series of decisions, beginning with the standby's promotion, and checks the result of each.
func (s *standbyCluster) changeOwners(l *ledger) {
	s.stopReaders()
	s.store.setRepaired(false)
	o := &ownerModel{archive: archive.New(&s.store.objects), owner: s.source, other: s.cluster}
	o.noteOwner()
	decide := o.promote
	if s.random.IntN(4) == 0 {
		o.other.promote("DRILL")
		o.check()
		decide = o.takeOver
	}
	for i := 0; i < ownerChanges && s.journal.err() == nil; i++ {
		var faults sync.WaitGroup
		previous, delay := o.owner, s.between(0, 2*time.Second)
		faults.Go(func() { previous.injectFaults(false) })
		time.Sleep(delay)
		decide()
		o.other.injectFaults(false)
		faults.Wait()
		o.owner, o.other = o.other, o.owner
		o.check()
		o.noteOwner()
		decide = pick(s.random, []func(){o.takeOver, o.failBack})
	}
	if err := o.checkHistory(l); err != nil {
		s.journal.fail(err)
	}
}

func (o *ownerModel) noteOwner() {
	m, _ := o.archive.Latest(context.Background()) // A store in memory does not fail.
	o.ownerIDs = append(o.ownerIDs, m.OwnerID())
}

// promote promotes a standby. A request whose reply was lost may have done so already.
func (c *cluster) promote(options ...string) {
	args := append([]string{"TROUPE", "STANDBY", "PROMOTE"}, options...)
	c.retry("the promotion", func() error {
		result, err := c.command(pick(c.random, c.running()), args...)
		if err != nil && !strings.Contains(err.Error(), "not a standby") {
			return err
		}
		c.journal.event("promoted %v: %s", options, result)
		return nil
	})
}

func (o *ownerModel) promote() {
	o.other.promote()
	o.superseded = true
}

func (o *ownerModel) failBack() {
	o.other.insist(o.other.shuffled()[0], "TROUPE", "STANDBY", "START", "/archive", "REPLACE")
	o.promote()
}

func (o *ownerModel) takeOver() {
	o.other.insist(o.other.shuffled()[0], "TROUPE", "BACKUP", "TAKE-OVER", o.ownerIDs[len(o.ownerIDs)-1])
	o.superseded = false
}

// check verifies that the owner's writes reach the archive, and that the other cluster knows that its own do not.
func (o *ownerModel) check() {
	c, marker := o.other, entryKey(ledgerWriters, 0)
	for _, m := range c.running() {
		c.retry("the former owner to be fenced", func() error {
			st, err := c.status(m)
			if err != nil || st.Backup.State != stats.BackupFenced {
				return errors.Join(err, fmt.Errorf("%s does not report it", m))
			}
			_, err = c.command(m, "SET", marker, "0")
			if o.superseded && strings.Contains(fmt.Sprint(err), "READONLY") || !o.superseded && err == nil {
				return nil
			}
			return fmt.Errorf("a write at %s returned the error %v", m, err)
		})
	}
	if len(o.ownerIDs) > 1 {
		outdated := pick(c.random, o.ownerIDs)
		if _, err := c.command(c.shuffled()[0], "TROUPE", "BACKUP", "TAKE-OVER", outdated); err == nil {
			c.journal.fail(errors.New("a command with an earlier owner ID has taken the archive"))
		}
	}
	o.owner.insist(o.owner.shuffled()[0], "SET", marker, strconv.Itoa(len(o.ownerIDs)))
	o.owner.awaitFinalPoint(o.archive)
}

// checkHistory verifies that the archive has changed its owner once for each decision, and restores its points.
func (o *ownerModel) checkHistory(l *ledger) error {
	ctx := context.Background()
	var owners []string
	for number := range o.archive.Numbers(ctx, false) {
		m, err := o.archive.Manifest(ctx, number)
		if err != nil {
			return err
		}
		owners = append(owners, m.Owner.ID)
		if !m.IsPoint() || m.OwnedSince == 1 { // checkBackups has covered the first owner.
			continue
		}
		keys, err := restoreLedger(o.archive, m)
		delete(keys, entryKey(ledgerWriters, 0))
		if err := errors.Join(err, l.checkTransfers(keys)); err != nil {
			return fmt.Errorf("restore point %d: %w", number, err)
		}
	}
	if owners = slices.Compact(owners); len(owners) != len(o.ownerIDs) {
		return fmt.Errorf("after %d decisions, the archive has had the owners %v", len(o.ownerIDs)-1, owners)
	}
	return nil
}
