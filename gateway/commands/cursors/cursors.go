// Package cursors implements FT.CURSOR. A cursor stays on the node that coordinated its FT.AGGREGATE, even if that node
// serves no shards, and other nodes forward the command to it. A read is never sent twice.
package cursors

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"math"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/cursor"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Commands lists the commands of this package.
var Commands = []session.Command{
	{Spec: &cursorSpec},
	{Spec: readSpec, Run: run},
	{Spec: deleteSpec, Run: run},
	{Spec: collectSpec, Run: collect},
}

// topic carries a request as JSON, and the client's reply in response.
const topic peer.Topic = 'Q'

// The error has no code after which clients retry, because another read could skip rows unnoticed.
const errUnreachable reply.Error = "ERR the node that has the cursor did not respond, so rows may have been lost. " +
	"Run FT.AGGREGATE again."

// request is a parsed READ or DEL.
type request struct {
	ID          cursor.ID
	Index, User []byte // User is nil if the client may do everything.
	Delete      bool
	Count       uint32
	Proto       uint8
}

func collect(s *session.Session, r *session.LocalCall) {
	r.Out.Int(int64(s.Server.Shards.Search.Cursors.Expire(s.Server.Clock.Elapsed())))
}

func run(s *session.Session, r *session.LocalCall) {
	req, err := parse(r)
	if err != nil {
		r.Out.Error(reply.Error(err.Error()))
		return
	}
	if s.User.Restricted {
		req.User = []byte(s.User.Name)
	}
	r.Async(s, func(done func(any)) {
		go req.route(s.Server, func(response []byte) { done(response) })
	}, func(r *session.LocalCall, response any) { r.Out.Raw(response.([]byte)) })
}

func parse(r *session.LocalCall) (*request, error) {
	id, ok := num.ParseInt(r.Args[3])
	if !ok {
		return nil, reply.Error("Bad cursor ID")
	}
	name := r.Args[2][:min(len(r.Args[2]), schema.MaxBytes)] // No index has a name of that length.
	req := &request{
		ID: cursor.ID(id), Index: bytes.Clone(name), Delete: r.Cmd.Name == deleteSpec.Name, Proto: r.Out.Proto,
	}
	if req.Delete || len(r.Args) < 6 { // The module ignores an incomplete option.
		return req, nil
	}
	count, ok := num.ParseInt(r.Args[5])
	switch {
	case !option.Is(r.Args[4], "COUNT"):
		return nil, option.Errorf("Unknown argument `%s`", r.Args[4])
	case !ok || count < 0:
		return nil, option.Errorf("Bad value for COUNT: `%s`", r.Args[5])
	}
	req.Count = uint32(min(count, math.MaxUint32))
	return req, nil
}

// route executes the request on the cursor's node, and passes the reply to respond.
func (req *request) route(srv *session.Server, respond func([]byte)) {
	if topo := srv.Topology.Load(); req.ID.Node() == topo.Self || topo.Member(req.ID.Node()) == nil {
		respond(req.execute(srv))
		return
	}
	query, _ := json.Marshal(req) // Numbers and bytes can always be encoded.
	srv.PeerNet.Query(req.ID.Node(), topic, query, func(response []byte, ok bool) {
		if !ok {
			response = errorReply(errUnreachable)
		}
		respond(response)
	})
}

// Listen makes a node answer the requests of others. It must be called before any peer connection is opened.
func Listen(srv *session.Server) {
	srv.PeerNet.Listen(topic, func(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
		var req request
		err := json.Unmarshal(content, &req)
		if err != nil || respond == nil {
			return errors.New("malformed request for a cursor")
		}
		go func() { respond(req.execute(srv)) }()
		return nil
	})
}

// execute returns the reply. It must not run on an event loop, because a page can be large.
func (req *request) execute(srv *session.Server) []byte {
	access := cursor.Access{ID: req.ID, Index: string(req.Index), Now: srv.Clock.Elapsed(), MayRead: req.mayRead(srv)}
	out, apply := &reply.Writer{Proto: req.Proto}, req.read
	if req.Delete {
		apply = remove
	}
	out.Limit(cmp.Or(srv.Shards.Config().ReplyLimit(engine.Normal), peer.MaxFrame))
	out.Cap(min(srv.Shards.ReplyRoom(), peer.MaxFrame/2))
	if err := apply(&srv.Shards.Search.Cursors, access, out); err != nil {
		return errorReply(err)
	}
	return out.Buf
}

// mayRead returns a function that reports whether the requesting user may search a key prefix. The permissions of the
// user who opened the cursor do not apply.
func (req *request) mayRead(srv *session.Server) func(prefix string) bool {
	if req.User == nil {
		return func(string) bool { return true }
	}
	var scope acl.Scope
	if user := srv.Admission.Limits().Users.Find(string(req.User)); user != nil {
		scope = user.ScopeOf(srv.Table.Find("ft.aggregate"))
	}
	return scope.MayReadPrefix
}

func (req *request) read(table *cursor.Table, access cursor.Access, out *reply.Writer) error {
	page, err := table.Read(access, int(req.Count))
	switch {
	case err == cursor.ErrNotFound:
		return option.Errorf("%v, id: %d", err, req.ID)
	case err != nil:
		return err
	}
	err = page.Write(out, nil)
	if err != nil || out.Exceeded() {
		_ = table.Delete(access) // Another read would skip these rows. The cursor may be closed already.
		return reply.Error("ERR the rows exceed the limit for a reply, so the cursor was closed. Use a lower COUNT.")
	}
	return nil
}

func remove(table *cursor.Table, access cursor.Access, out *reply.Writer) error {
	err := table.Delete(access)
	if err == cursor.ErrNotFound {
		return reply.Error("Cursor does not exist")
	}
	out.OK()
	return err
}

func errorReply(err error) []byte {
	var out reply.Writer
	out.Error(reply.Error(err.Error()))
	return out.Buf
}
