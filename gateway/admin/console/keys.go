package console

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// This file serves the Keys and Search screens. Unlike /run, their requests preserve binary names and values, which
// JSON carries in base64. They run as ordinary client commands, with the user's permissions.

const (
	maxKeyRequestBytes = 2 << 20 // enough for a value of maxValueBytes in base64
	maxKeyCommands     = 256     // in one request
	maxKeyArguments    = 20_000  // of all those commands together
	maxScanCount       = 1000
	// describeBatch is the number of keys that one pipeline describes. It is small so that other clients get a turn.
	describeBatch = 32
	// maxEditAttempts limits the retries of an edit whose key has changed only in parts that the edit does not check.
	maxEditAttempts = 20
)

var (
	errReadOnly = errors.New("not executed: the console is read-only; press u for 10 minutes of write access")
	errConflict = errors.New("not saved: the value has changed since it was loaded; cancel, reload and edit it again")
	errBusyKey  = errors.New("not saved: other clients kept modifying the key during the edit; try again")
)

// keyRequest is the body of POST /keys/scan, /keys/read and /keys/edit.
type keyRequest struct {
	DB int `json:"db"`

	// The arguments of SCAN. An empty Type matches all types. Describe asks for each key's type, size and TTL.
	Cursor   string `json:"cursor"`
	Pattern  []byte `json:"pattern"`
	Type     string `json:"type"`
	Count    int    `json:"count"`
	Describe bool   `json:"describe"`

	Commands [][][]byte `json:"commands"` // to read or to edit
	Whole    bool       `json:"whole"`    // truncate strings at maxValueBytes instead of maxNameBytes

	// An edit takes effect only if each of the Checks, which read Key, still has the reply with its digest.
	Key    []byte `json:"key"`
	Checks []struct {
		Command [][]byte `json:"command"`
		Digest  []byte   `json:"digest"`
	} `json:"checks"`
	Unlocked bool `json:"unlocked"` // the user has enabled write access in the console

	user   *acl.User
	scope  acl.Scope // see nameScope
	remote string    // the browser's address
}

// keyHandler returns a handler that calls serve with a connection to the request's database, and sends its result as
// JSON. The status is 413 if the request or a reply is too large, so that the page can ask for less.
func (c *Console) keyHandler(serve func(*keyRequest, *keyConn) (any, error)) http.Handler {
	return c.guard.requireViewer(func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, maxKeyRequestBytes)
		result, err := c.serveKeys(r, serve)
		// Renew the write deadline, which may have passed while the commands were running.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
		var largeRequest *http.MaxBytesError
		switch {
		case errors.Is(err, errLargeReply) || errors.As(err, &largeRequest):
			http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		case err != nil:
			http.Error(w, err.Error(), http.StatusBadRequest)
		default:
			writeJSON(w, result)
		}
	})
}

// decode reads the request from body. It counts the elements first, because a short one takes many times its size in
// memory. Binary data is in base64, so it contains no comma.
func (req *keyRequest) decode(body io.Reader) error {
	text, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	if bytes.Count(text, []byte(",")) > maxKeyArguments {
		return fmt.Errorf("a request may have at most %d arguments", maxKeyArguments)
	}
	if err := json.Unmarshal(text, req); err != nil {
		return err
	}
	if len(req.Commands)+len(req.Checks) > maxKeyCommands {
		return fmt.Errorf("a request may have at most %d commands", maxKeyCommands)
	}
	return nil
}

func (c *Console) serveKeys(r *http.Request, serve func(*keyRequest, *keyConn) (any, error)) (any, error) {
	ctx, req := r.Context(), &keyRequest{user: userOf(r), scope: c.scopeOf(r), remote: r.RemoteAddr}
	release, err := c.runs.acquire(ctx, req.user.Name) // The slots also limit the memory for requests.
	if err != nil {
		return nil, err
	}
	defer release()
	if err := req.decode(r.Body); err != nil {
		return nil, err
	}
	sock, err := c.cfg.Connect(req.user, req.remote, false)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to this node: %w", err)
	}
	defer sock.Close()
	if err := sock.SetDeadline(time.Now().Add(runTimeout)); err != nil {
		return nil, err
	}
	// Free the user's slot as soon as the browser cancels the request.
	stop := context.AfterFunc(ctx, func() { sock.Close() })
	defer stop()
	conn := &keyConn{sock: sock, in: bufio.NewReader(sock), maxString: maxNameBytes, left: maxRunReply}
	if req.Whole {
		conn.maxString = maxValueBytes
	}
	for _, setup := range setupCommands(req.DB) {
		if _, err := conn.call(byteArgs(setup...)...); err != nil {
			return nil, err
		}
	}
	return serve(req, conn)
}

func byteArgs(words ...string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// scanKeys runs one step of SCAN. It returns the next cursor and a row for each key that the user may read. A row has
// the key's name and, if asked for, the replies to TYPE, MEMORY USAGE and PTTL, which are nil if they failed.
func scanKeys(req *keyRequest, conn *keyConn) (any, error) {
	if req.Count < 1 || req.Count > maxScanCount {
		return nil, fmt.Errorf("count must be between 1 and %d", maxScanCount)
	}
	args := byteArgs("SCAN", req.Cursor, "MATCH", string(req.Pattern), "COUNT", strconv.Itoa(req.Count))
	if req.Type != "" {
		args = append(args, byteArgs("TYPE", req.Type)...)
	}
	r, err := conn.call(args...)
	if err != nil {
		return nil, err
	}
	step := r.Value.([]any)
	rows := [][]any{}
	for _, key := range step[1].([]any) {
		// The ACL rules cannot be applied to a truncated name.
		if name, whole := key.([]byte); req.scope.MayReadAll() || whole && req.scope.MayRead(name) {
			rows = append(rows, []any{key})
		}
	}
	for i := 0; req.Describe && i < len(rows); i += describeBatch {
		if err := describeRows(conn, rows[i:min(i+describeBatch, len(rows))]); err != nil {
			return nil, err
		}
	}
	return []any{step[0], rows}, nil
}

// describeRows appends the type, size and TTL to each row whose name is not truncated. None of the commands counts as
// an access to the key, so browsing does not affect eviction.
func describeRows(conn *keyConn, rows [][]any) error {
	var pipeline []byte
	var rowOfReply []int
	for i, row := range rows {
		if name, whole := row[0].([]byte); whole {
			pipeline = client.AppendCommand(pipeline, "TYPE", string(name))
			pipeline = client.AppendCommand(pipeline, "MEMORY", "USAGE", string(name))
			pipeline = client.AppendCommand(pipeline, "PTTL", string(name))
			rowOfReply = append(rowOfReply, i, i, i)
		}
	}
	if _, err := conn.sock.Write(pipeline); err != nil {
		return err
	}
	for _, i := range rowOfReply {
		r, err := conn.read()
		if err != nil {
			return err
		}
		rows[i] = append(rows[i], r.Value)
	}
	return nil
}

// searchCommands lists the commands of the Search screen. They name no keys, but reveal those of an index only to a
// user who may read all of its prefixes.
var searchCommands = map[string]bool{
	"ft._list": true, "ft.info": true, "ft.search": true, "ft.aggregate": true, "ft.profile": true,
}

// resolveKeyCommand fails unless args is one of the searchCommands, or a command that names its keys, replies
// immediately and runs no script.
func (c *Console) resolveKeyCommand(args [][]byte) (*command.Info, error) {
	if len(args) == 0 {
		return nil, errors.New("a command is empty")
	}
	info, resolveErr := c.cfg.Table.Resolve(args)
	switch {
	case resolveErr != "":
		return nil, resolveErr
	case searchCommands[info.FullName]:
	case len(info.Keys) == 0 || info.Flags&(command.Blocking|command.PubSub|command.Admin) != 0 ||
		scriptCommands[info.FullName] || needsConnection(info):
		return nil, fmt.Errorf("the Keys screen cannot run %s", info.DisplayName())
	}
	return info, nil
}

// readKey runs a command, provided that it only reads keys.
func (c *Console) readKey(conn *keyConn, args [][]byte) (keyReply, error) {
	info, err := c.resolveKeyCommand(args)
	if err != nil {
		return keyReply{}, err
	}
	// PFCOUNT stores its result in the key only if it has a single argument, so the page names the key twice.
	countsUnion := info.FullName == "pfcount" && len(args) > 2
	if mayModify(info, args) && !countsUnion {
		return keyReply{}, fmt.Errorf("%s may modify a key", info.DisplayName())
	}
	return conn.do(args...)
}

// readKeys returns a keyReply for each of the request's commands.
func (c *Console) readKeys(req *keyRequest, conn *keyConn) (any, error) {
	replies := make([]keyReply, len(req.Commands))
	for i, args := range req.Commands {
		var err error
		replies[i], err = c.readKey(conn, args)
		if err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// editKey runs the request's commands atomically and returns their replies. It fails with errConflict if a check fails.
func (c *Console) editKey(req *keyRequest, conn *keyConn) (any, error) {
	if !req.Unlocked {
		return nil, errReadOnly
	}
	var logTexts []string
	for _, args := range req.Commands {
		info, err := c.resolveKeyCommand(args)
		if err != nil {
			return nil, err
		}
		logTexts = append(logTexts, logText(info, args))
	}
	for range maxEditAttempts {
		replies, err := c.tryEdit(req, conn)
		if err != nil {
			return nil, err
		}
		if replies == nil {
			continue
		}
		for _, text := range logTexts {
			c.cfg.Log.Warn("write command executed from the console", "command", text, "from", req.remote,
				"user", req.user.Name, "db", req.DB)
		}
		return replies, nil
	}
	return nil, errBusyKey
}

// tryEdit makes one attempt at an edit. It returns nil if nothing was executed because the key changed after WATCH.
func (c *Console) tryEdit(req *keyRequest, conn *keyConn) (replies any, err error) {
	if len(req.Checks) == 0 && len(req.Commands) == 1 { // a single command needs no transaction
		r, err := conn.call(req.Commands[0]...)
		return []any{r.Value}, err
	}
	if _, err := conn.call([]byte("WATCH"), req.Key); err != nil {
		return nil, err
	}
	conn.maxString = 0 // only the digests matter
	for _, check := range req.Checks {
		r, err := c.readKey(conn, check.Command)
		switch {
		case err != nil:
			return nil, err
		case r.Error != "":
			return nil, errors.New(r.Error)
		case !bytes.Equal(r.Digest, check.Digest):
			return nil, errConflict
		}
	}
	conn.maxString = maxNameBytes
	// The commands are not pipelined, because they would run unconditionally if the user may not run MULTI.
	for _, args := range append([][][]byte{byteArgs("MULTI")}, req.Commands...) {
		if _, err := conn.call(args...); err != nil {
			return nil, err
		}
	}
	r, err := conn.call([]byte("EXEC"))
	return r.Value, err
}
