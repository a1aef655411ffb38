package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// PromoteOptions configures Service.Promote.
type PromoteOptions struct {
	Force bool // Keep the current point instead of applying later ones.
	Drill bool // Record nothing in the archive, so that the source is not affected.
}

// Promotion is the result of Service.Promote. Its JSON field names are a stable interface, and its texts have no full
// stop.
type Promotion struct {
	Point time.Time `json:"point"` // the restore point that the cluster has
	// Incomplete says why later points may exist. It is empty if Point is the archive's last one.
	Incomplete string `json:"incomplete,omitempty"`
	// Fenced means that the promotion is in the archive, so that the source refuses writes once it reads that.
	Fenced bool `json:"fenced"`
	// NotFenced says why the promotion is not in the archive, unless it is a drill. Pending is set if the cluster keeps
	// trying to record it.
	NotFenced string `json:"not_fenced,omitempty"`
	Pending   bool   `json:"pending,omitempty"`
}

// Promote applies the points that it can still read, makes the cluster writable, and takes the archive over from the
// source. It fails if the cluster has no complete point or, without Force, if a reload would give it a later one. It
// does not fail because of the store.
func (s *Service) Promote(ctx context.Context, o PromoteOptions) (result Promotion, _ error) {
	var pending upstreamstate.Promotion
	err := s.finish(ctx, func(ctx context.Context, j *job) (err error) {
		if j.shards.promotion(j.id) == nil {
			if result.Incomplete, err = j.promote(ctx, o); err != nil {
				return err
			}
		}
		p := j.shards.promotion(j.id)
		result.Point = p.Point.Time
		pending = upstreamstate.Promotion{URL: j.record.Upstream.Archive, Replaces: p.Source}
		return nil
	})
	if err != nil {
		return result, err
	}
	if pending.Replaces != "" {
		switch lastPoint, err := s.recordPromotion(ctx, pending); {
		case err != nil:
			result.NotFenced, result.Pending = printable(err.Error()), !errors.As(err, new(*archive.OwnerError))
		case result.Incomplete == "" && lastPoint.After(result.Point):
			result.Fenced, result.Incomplete = true, "the source was still writing during the promotion"
		default:
			result.Fenced = true
		}
	}
	result.Incomplete = printable(result.Incomplete)
	s.node.Logger.Warn("standby promoted; clients can write", "point", result.Point, "incomplete", result.Incomplete,
		"source_fenced", result.Fenced)
	return result, nil
}

func printable(text string) string {
	return stats.Printable(fmt.Sprintf("%.*s", maxProblemBytes, text))
}

// promote gives all shards a promoted position, and returns the value of Promotion.Incomplete.
func (j *job) promote(ctx context.Context, o PromoteOptions) (incomplete string, err error) {
	switch served := j.shards.served(); {
	case served == nil || j.hasState(admission.UpstreamLoading):
		return "", errLoading
	case o.Force:
		incomplete = "the promotion was forced"
	case served.Standby != j.id:
		incomplete = "the standby was started again, and has not loaded a point since"
	default:
		if incomplete, err = j.catchUp(ctx); err != nil {
			return "", err
		}
	}
	p := j.shards.served()
	p.Standby, p.Content, p.Nonce = j.id, promoted, nonce()
	if o.Drill {
		p.Source = ""
	}
	return incomplete, j.apply(ctx, p, details{State: j.shards.State}, nil)
}

// recordPromotion takes the archive over, and returns the time of the source's last point. The promotion stays pending
// after an error, unless the archive has had another owner since.
func (s *Service) recordPromotion(ctx context.Context, p upstreamstate.Promotion) (lastPoint time.Time, _ error) {
	takeover, err := s.node.Backups.RecordPromotion(ctx, p)
	if r := s.node.State.Load(); r.Promotion == p && (err == nil || errors.As(err, new(*archive.OwnerError))) {
		r.Promotion = upstreamstate.Promotion{}
		_, _ = s.node.State.Swap(ctx, r) // If this fails, the leader repeats both steps.
	}
	return takeover.LastPoint.Time, err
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

const forceAdvice = "To promote the standby at its current point, repeat the command with --force"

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
