package standby

import (
	"context"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// A standby has users and settings of its own. Every node also keeps those of the source in memory, so that an operator
// can compare them, and can adopt them at a promotion even if the store has been lost with the source.

// sourceState holds the source's users and settings at a point.
type sourceState struct {
	standby string // see position
	ref     archive.StateRef
	state   archive.State
}

// States is the result of Service.States. Its values have only users and settings.
type States struct {
	Source archive.State `json:"source"`
	Own    archive.State `json:"own"`
}

// States returns the users and settings of the source, as this node last read them, and those of this cluster. It also
// works after the promotion, until the node restarts.
func (s *Service) States(ctx context.Context) (States, error) {
	err := s.readReportedState(ctx)
	kept, source := s.sourceState.Load(), s.source()
	switch {
	case kept != nil && (source == nil || source.ID == kept.standby):
		return States{kept.state, usersAndSettings(s.node.OwnState())}, nil
	case source == nil:
		return States{}, errNotStandby
	case err == nil:
		err = errors.New("the standby has not read a restore point since it started")
	}
	return States{}, fmt.Errorf("the source's users and settings are unknown: %s", printable(err.Error()))
}

func usersAndSettings(state *archive.State) archive.State {
	return archive.State{Users: state.Users, Settings: state.Settings}
}

// keepState reads the source's state whenever a report names a new one, until the node stops.
func (s *Service) keepState() {
	for {
		select {
		case <-s.reported:
			_ = s.readReportedState(s.ctx) // The leader repeats its report.
		case <-s.ctx.Done():
			return
		}
	}
}

func (s *Service) readReportedState(ctx context.Context) error {
	r := s.report.Load()
	return s.readState(ctx, r.Standby, r.State)
}

// readState reads a state of the given standby's source, unless this node has it or a later one.
func (s *Service) readState(ctx context.Context, standby string, ref archive.StateRef) error {
	for {
		kept, source := s.sourceState.Load(), s.source()
		if source == nil || source.ID != standby || ref == (archive.StateRef{}) ||
			kept != nil && kept.standby == standby && kept.ref.Blob.Manifest >= ref.Blob.Manifest {
			return nil
		}
		store, err := s.node.OpenStore(source.Archive)
		if err != nil {
			return err
		}
		readCtx, cancel := context.WithTimeoutCause(ctx, storeTimeout, errStoreTimeout)
		state, err := archive.New(store).State(readCtx, &archive.Manifest{State: ref})
		cancel()
		if err != nil {
			return err
		}
		s.sourceState.CompareAndSwap(kept, &sourceState{standby, ref, usersAndSettings(state)})
	}
}
