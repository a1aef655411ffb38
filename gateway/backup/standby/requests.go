package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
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
	errOwnArchive = errors.New("this cluster itself writes the archive, which keeps the source from doing so; " +
		"clear backup-url here with CONFIG SET, and set it again once the source has taken the archive over")
)

// request runs an operator's request until the node stops or loses quorum.
func (s *Service) request(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	return s.node.Lease.WithQuorum(ctx, run)
}

// Follow makes an empty cluster a standby of the archive at url, and returns once all nodes refuse writes. A cluster
// that is already a standby keeps serving its point until it has downloaded the newest one of that archive. requestedBy
// describes the client.
func (s *Service) Follow(ctx context.Context, url, requestedBy string) error {
	return s.request(ctx, func(ctx context.Context) error {
		record := s.node.State.Load()
		source := &admission.Upstream{
			ID: nonce(), Host: admission.StandbyHost, Archive: url, RequestedBy: requestedBy,
			State: admission.UpstreamLoading,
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
		if err := s.checkEmpty(ctx); err != nil {
			return err
		}
		if err := s.checkArchive(ctx, url); err != nil {
			return err
		}
		if _, err := s.node.State.Swap(ctx, record.With(source)); err != nil {
			return err
		}
		if errors.Is(s.checkEmpty(ctx), errHasKeys) { // A client has written in the meantime, so no job will load.
			return errors.Join(errHasKeys, (&job{Service: s, id: source.ID}).end(ctx))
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
	case latest != nil && s.node.Owns(latest):
		return errOwnArchive
	}
	return nil
}

// Promotion is the result of Service.Promote. Its JSON field names are a stable interface.
type Promotion struct {
	Point time.Time `json:"point"` // the restore point that the cluster has
	// Incomplete says why later points may exist, without a full stop. It is empty if Point is the archive's last one.
	Incomplete string `json:"incomplete,omitempty"`
}

// Promote applies the points that it can still read, unless force is set, and makes the cluster writable. It fails if
// the cluster has no complete point. Without force, it also fails if a reload would give it a later one.
func (s *Service) Promote(ctx context.Context, force bool) (result Promotion, _ error) {
	err := s.finish(ctx, func(ctx context.Context, j *job) (err error) {
		served := j.shards.served()
		switch p := j.shards.promotion(j.id); {
		case p != nil:
			result.Point = p.Point.Time
			return nil
		case served == nil || j.hasState(admission.UpstreamLoading):
			return errLoading
		case force:
			result.Incomplete = "the archive was not read"
		case served.Standby != j.id:
			result.Incomplete = "the standby was started again, and has not loaded a point since"
		default:
			if result.Incomplete, err = j.catchUp(ctx); err != nil {
				return err
			}
		}
		point := j.shards.served().Point
		result.Point = point.Time
		return j.apply(ctx, j.positionAt(point, promoted), nil, nil)
	})
	if err == nil {
		result.Incomplete = stats.Printable(fmt.Sprintf("%.*s", maxProblemBytes, result.Incomplete))
		s.node.Logger.Warn("standby promoted; clients can write", "point", result.Point,
			"incomplete", result.Incomplete)
	}
	return result, err
}

// Reset turns a standby in any phase into an empty, writable cluster. It keeps keys that did not come from an archive.
func (s *Service) Reset(ctx context.Context) error {
	err := s.finish(ctx, func(ctx context.Context, j *job) error {
		if j.shards.promotion(j.id) != nil || j.shards.hasOwnKeys() {
			return nil
		}
		return j.apply(ctx, j.positionAt(archive.Stamp{}, promoted), nil, flushEverything())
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

// catchUp applies points until the archive has no more. If it cannot read the next one, it returns the reason.
func (j *job) catchUp(ctx context.Context) (incomplete string, _ error) {
	for {
		j.lastHoleScan = time.Time{}
		readCtx, cancel := context.WithTimeoutCause(ctx, storeTimeout, errStoreTimeout)
		next, err := j.readNext(readCtx)
		cancel()
		if err == nil && next == nil {
			return "", nil
		}
		readFailed := err != nil
		if !readFailed {
			err = j.applyNext(ctx, next)
		}
		switch reason, mustReload := errors.AsType[reloadError](err); {
		case err == nil:
			j.lastSuccess = time.Now()
		case mustReload:
			return string(reason), j.refuseIfReloadable(ctx, reason)
		case errors.Is(err, errConflict):
			j.lastSuccess = time.Now()
			return "", err
		case !readFailed:
			return "", fmt.Errorf("the next restore point cannot be applied: %v. %s", err, forceAdvice)
		case errors.As(err, new(stopError)), time.Since(j.lastSuccess) >= storeTimeout:
			return err.Error(), nil
		default:
			if err := sleep(ctx, pollInterval); err != nil {
				return "", err
			}
		}
	}
}

const forceAdvice = "To promote the standby at its current point, run `troupe standby promote --force`"

// refuseIfReloadable returns an error if the leader's job is going to load a later point.
func (j *job) refuseIfReloadable(ctx context.Context, reason reloadError) error {
	ctx, cancel := context.WithTimeoutCause(ctx, storeTimeout, errStoreTimeout)
	defer cancel()
	if point, _ := j.laterPoint(ctx); point != nil {
		return fmt.Errorf("the standby must first reload to reach %s, because %v; see `troupe standby status`. %s",
			point.Time.UTC().Format(time.RFC3339), reason, forceAdvice)
	}
	return nil
}
