package scripting

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// Function libraries are stored in the catalog. The node that receives a command computes the new set of libraries and
// commits it by compare-and-swap. The client receives its reply once no node can start a call with the old libraries.
//
// Cluster-mode clients send these commands to every node, so on the cluster-mode port it is not an error if the change
// has already been applied.

const (
	errFlushOption   reply.Error = "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"
	errRestorePolicy reply.Error = "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."
	errSealed        reply.Error = "TRYAGAIN a node is shutting down, and its final save may lack this change. " +
		session.MayStillTakeEffect
)

// sealedVersion is what a node reports instead of its version once its libraries are sealed. It is higher than any
// other, so that no command waits for that node.
const sealedVersion = math.MaxInt64

var errLibrariesFull = reply.Error(
	fmt.Sprintf("ERR function libraries are limited to %d KiB in total", catalog.MaxLibraryBytes>>10))

// swapRetryInterval is the delay before a failed compare-and-swap is retried. It gives this node time to receive the
// conflicting change.
const swapRetryInterval = 5 * time.Millisecond

// libraryEdit applies a command to the current libraries and returns the new set, or a reply.Error. It may be called
// more than once.
type libraryEdit func(current *script.Functions) (*script.Functions, error)

// libraryReader returns the libraries contained in a command's arguments. The first call compiles and runs their code,
// so it must not happen on an event loop.
type libraryReader func() (*script.Functions, error)

func codeReader(srv *session.Server, code string) libraryReader {
	return sync.OnceValues(func() (*script.Functions, error) {
		if len(code) > catalog.MaxLibraryBytes {
			return nil, errLibrariesFull
		}
		return srv.Scripts.ReadLibraries([]string{code})
	})
}

func payloadReader(srv *session.Server, payload []byte) libraryReader {
	payload = bytes.Clone(payload)
	return sync.OnceValues(func() (*script.Functions, error) {
		codes, err := rdb.ReadLibraries(payload)
		if err != nil {
			return nil, err
		}
		size := 0
		for _, code := range codes {
			size += len(code)
		}
		if size > catalog.MaxLibraryBytes {
			return nil, errLibrariesFull
		}
		return srv.Scripts.RestoreLibraries(codes)
	})
}

func prepareLoad(srv *session.Server, args [][]byte) func() any {
	return codeReader(srv, string(args[len(args)-1])).prepare
}

func prepareRestore(srv *session.Server, args [][]byte) func() any {
	return payloadReader(srv, args[2]).prepare
}

// prepare calls the reader once so that it caches its result, and returns the reader.
func (read libraryReader) prepare() any {
	_, _ = read()
	return read
}

// readerOf returns the reader that was prepared for the call's transaction. Outside a transaction, it returns create().
func readerOf(r *session.LocalCall, create func() libraryReader) libraryReader {
	if r.Tx != nil {
		return r.Tx.Prepared.(libraryReader)
	}
	return create()
}

func functionLoad(s *session.Session, r *session.LocalCall) {
	last := len(r.Args) - 1
	for i := 2; i < last; i++ {
		if !handler.ArgIs(r, i, "replace") {
			r.Out.Error(reply.Error("ERR Unknown option given: " + handler.OneLine(r.Args[i])))
			return
		}
	}
	if len(r.Args[last]) > catalog.MaxLibraryBytes {
		r.Out.Error(errLibrariesFull)
		return
	}
	code, replace, idempotent := string(r.Args[last]), last > 2, s.Port.ClusterMode
	name, err := script.LibraryName(code)
	if err != nil {
		r.Out.Error(libraryError(s.Server, err))
		return
	}
	read := readerOf(r, func() libraryReader { return codeReader(s.Server, code) })
	changeFunctions(s, r, func(w *reply.Writer) {
		w.BulkString(name)
	}, func(current *script.Functions) (*script.Functions, error) {
		switch old := current.Library(name); {
		case old != nil && old.Code == code && (replace || idempotent):
			return current, nil
		case old != nil && !replace:
			return nil, reply.Error("ERR Library '" + name + "' already exists")
		}
		added, err := read()
		if err != nil {
			return nil, err
		}
		return current.With(added, replace)
	})
}

func functionRestore(s *session.Session, r *session.LocalCall) {
	hasPolicy := len(r.Args) == 4
	flush, replace := hasPolicy && handler.ArgIs(r, 3, "flush"), hasPolicy && handler.ArgIs(r, 3, "replace")
	switch {
	case len(r.Args) > 4:
		r.Out.Error(handler.ErrBadSubcommand("FUNCTION", r.Args[1]))
		return
	case hasPolicy && !flush && !replace && !handler.ArgIs(r, 3, "append"):
		r.Out.Error(errRestorePolicy)
		return
	}
	idempotent := s.Port.ClusterMode
	read := readerOf(r, func() libraryReader { return payloadReader(s.Server, r.Args[2]) })
	changeFunctions(s, r, (*reply.Writer).OK, func(current *script.Functions) (*script.Functions, error) {
		added, err := read()
		switch {
		case err != nil || flush:
			return added, err
		case idempotent && current.Includes(added):
			return current, nil
		}
		return current.With(added, replace)
	})
}

// changeFunctions runs a command that changes the libraries, and calls writeReply on success. Inside a transaction, the
// change is initially visible only to the transaction's later commands. The command runs again after the transaction to
// apply the change cluster-wide (see session.Command.AlsoInTx).
func changeFunctions(s *session.Session, r *session.LocalCall, writeReply func(*reply.Writer), edit libraryEdit) {
	commitEdit(s, r, writeReply, edit, swapFunctions)
}

// commitEdit is like changeFunctions, with a replacement for swapFunctions.
func commitEdit(
	s *session.Session, r *session.LocalCall, writeReply func(*reply.Writer), edit libraryEdit,
	commit func(context.Context, *session.Server, libraryEdit) (uint64, error),
) {
	if r.Tx != nil {
		if next, err := edit(r.Tx.Functions()); err == nil {
			r.Tx.UseFunctions(next)
		}
		return
	}
	var version uint64
	swap := func(ctx context.Context) (err error) {
		version, err = commit(ctx, s.Server, edit)
		return err
	}
	// The command waits for an unresponsive node until that node's lease has expired. The node cannot renew the lease
	// until it has applied the change.
	allApplied := func(replies peer.Replies) bool {
		applied := 0
		replies.Each(func(_ topology.MemberNumber, v reply.Value) {
			if uint64(v.Int) >= version {
				applied++
			}
		})
		return applied == len(replies)
	}
	handler.RunCatalogOp(s, r, handler.CatalogTimeout, swap, func(r *session.LocalCall, err error) {
		switch {
		case err != nil:
			r.Out.Error(libraryError(s.Server, err))
		case version == 0: // no library has ever been loaded, so no node can have stale ones
			writeReply(r.Out)
		default:
			r.QueryUntil(s, nil, allApplied, func(r *session.LocalCall, replies peer.Replies) {
				if anySealed(s.Server, replies) {
					r.Out.Error(errSealed)
				} else {
					writeReply(r.Out)
				}
			})
		}
	})
}

// anySealed reports whether this node or one of its peers has sealed its libraries.
func anySealed(srv *session.Server, versions peer.Replies) bool {
	sealed := srv.Scripts.FunctionsSealed.Load()
	versions.Each(func(_ topology.MemberNumber, v reply.Value) { sealed = sealed || v.Int == sealedVersion })
	return sealed
}

// swapFunctions applies edit to the libraries in the catalog and on this node. It returns the version of the resulting
// library set.
func swapFunctions(ctx context.Context, srv *session.Server, edit libraryEdit) (version uint64, err error) {
	c := srv.Membership.Cluster()
	if c == nil {
		return 0, handler.ErrJoining(srv)
	}
	for ; ctx.Err() == nil; time.Sleep(swapRetryInterval) {
		if srv.Lease.Fenced() { // this node's libraries may be stale
			continue
		}
		current := srv.Scripts.Functions()
		next, err := edit(current)
		if err != nil || slices.Equal(current.Sources(), next.Sources()) {
			return current.Version, err
		}
		if next.Bytes() > catalog.MaxLibraryBytes {
			return 0, errLibrariesFull
		}
		swapped, err := c.SwapFunctions(ctx, current, next)
		if swapped || err != nil {
			return current.Version + 1, err
		}
	}
	return 0, reply.Error("CLUSTERDOWN This node has lost quorum; the libraries were not changed")
}

// functionVersionForPeer replies with the version of this node's libraries.
func functionVersionForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	version := int64(srv.Scripts.Functions().Version) // It is read first, so that a later save has this version.
	if srv.Scripts.FunctionsSealed.Load() {
		version = sealedVersion
	}
	w.Int(version)
}

// libraryError converts the error from a library change to an error reply.
func libraryError(srv *session.Server, err error) reply.Error {
	switch {
	case errors.Is(err, catalog.TooLarge):
		return errLibrariesFull
	case errors.Is(err, rdb.ErrFooter):
		return "ERR DUMP payload version or checksum are wrong"
	}
	return handler.ClientError(srv, err)
}
