package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// storeTimeout is how long a request of an operator waits for a store that does not respond, or keeps failing.
const storeTimeout = 10 * time.Second

var (
	errStoreTimeout = fmt.Errorf("the store has not responded within %v", storeTimeout)
	errImporting    = errors.New("an import is in progress; see `troupe import status`")
	errLoading      = errors.New("the standby is loading, so it has no complete restore point; wait until " +
		"`troupe standby status` shows one, or give up with `troupe standby reset`")
	errOwnArchive = errors.New("this cluster itself writes the archive; if it is meant to be the standby, first let " +
		"the source take the archive over, as the source's status suggests")
)

// request runs an operator's request until the node stops or loses quorum.
func (s *Service) request(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	return s.node.Lease.WithQuorum(ctx, run)
}

// Follow makes the cluster a standby of the archive at url, and returns once all nodes refuse writes. The cluster must
// have no keys of its own unless replace is set. A cluster that is already a standby keeps serving its point until it
// has downloaded the newest one of that archive. requestedBy describes the client.
func (s *Service) Follow(ctx context.Context, url, requestedBy string, replace bool) error {
	return s.request(ctx, func(ctx context.Context) error {
		record := s.node.State.Load()
		source := &admission.Upstream{
			ID: nonce(), Host: admission.StandbyHost, Archive: url, RequestedBy: requestedBy,
			State: admission.UpstreamLoading, Replace: replace,
		}
		if record.Import() != nil {
			return errImporting
		}
		if record.Upstream != nil {
			source.State = record.Upstream.State
		}
		if err := upstreamstate.CheckSize(source); err != nil {
			return err
		}
		if err := s.checkEmpty(ctx); err != nil && !replace {
			return err
		}
		if err := s.checkArchive(ctx, url); err != nil {
			return err
		}
		record.Superseded, record.Promotion = false, upstreamstate.Promotion{}
		if _, err := s.node.State.Swap(ctx, record.With(source)); err != nil {
			return err
		}
		// If a client has written in the meantime, no job will load.
		if !replace && errors.Is(s.checkEmpty(ctx), errHasKeys) {
			return errors.Join(errHasKeys, (&job{Service: s, id: source.ID, shards: &view{}}).end(ctx))
		}
		s.node.Logger.Warn("cluster is now a standby; client writes are refused", "url", url,
			"requested_by", requestedBy)
		return nil
	})
}

func (s *Service) checkEmpty(ctx context.Context) error {
	shards, err := s.viewShards(ctx)
	if err == nil && (shards.hasOwnKeys() || shards.Keys > 0 && s.source() == nil) {
		return errHasKeys
	}
	return err
}

// checkArchive returns an error unless this node can read another cluster's archive at url.
func (s *Service) checkArchive(ctx context.Context, url string) error {
	store, err := s.node.OpenStore(url)
	if err != nil {
		return fmt.Errorf("the URL %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, storeTimeout, errStoreTimeout)
	defer cancel()
	a := archive.New(store)
	switch _, err = a.ID(ctx); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("there is no backup archive at %s; pass the source's backup-url", url)
	case err != nil:
		return fmt.Errorf("cannot read the archive: %v", err)
	}
	switch latest, err := a.Latest(ctx); {
	case errors.As(err, new(*archive.ObjectError)): // The job reports the damage, and a later manifest may be intact.
	case err != nil:
		return fmt.Errorf("cannot read the archive: %v", err)
	case latest != nil && s.node.Backups.Owns(latest):
		return errOwnArchive
	}
	return nil
}

// Reset turns a standby in any phase into an empty, writable cluster. It keeps keys that did not come from an archive.
func (s *Service) Reset(ctx context.Context) error {
	err := s.finish(ctx, func(ctx context.Context, j *job) error {
		if j.shards.promotion(j.id) != nil || j.shards.hasOwnKeys() {
			return nil
		}
		return j.apply(ctx, &position{Standby: j.id, Content: promoted, Nonce: nonce()}, details{}, flushEverything())
	})
	if err == nil {
		s.node.Logger.Warn("standby reset; clients can write")
	}
	return err
}

// finish calls fence with an open job, and then makes the cluster writable. fence must leave the shards in a state in
// which no job changes them. It is called again if the leader's job gets in its way.
func (s *Service) finish(ctx context.Context, fence func(context.Context, *job) error) error {
	source := s.source()
	if source == nil {
		return errNotStandby
	}
	return s.request(ctx, func(ctx context.Context) error {
		j := &job{Service: s, id: source.ID, lastSuccess: time.Now()}
		for {
			err := j.open(ctx)
			if err == nil {
				err = fence(ctx, j)
			}
			if err == nil {
				return j.end(ctx)
			}
			if !errors.Is(err, errConflict) {
				return err
			}
		}
	})
}
