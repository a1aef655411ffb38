package connection

import (
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// clientFilter selects the clients of CLIENT LIST and CLIENT KILL. It accepts the filters of Valkey, which include
// those of Redis. A client must satisfy all of them.
type clientFilter struct {
	// conditions is keyed by the filter's name in lower case, so a repeated filter replaces the earlier one.
	conditions map[string]condition
	ids        []int64  // the values of ID, in argument order and including duplicates
	users      []string // the values of USER and NOT-USER, which must exist
	skipMe     bool
}

// A condition reports whether a client satisfies one filter.
type condition func(c *candidate) bool

// candidate is the state of a client at the time when it is filtered.
type candidate struct {
	session   *session.Session
	info      session.ClientInfo
	age, idle time.Duration
}

func newCandidate(s *session.Session, now time.Time) *candidate {
	info := s.Info()
	idle := time.Duration(now.UnixMilli()-info.LastActive) * time.Millisecond
	return &candidate{session: s, info: info, age: now.Sub(info.Since), idle: idle}
}

// matches reports whether a client satisfies the filter. sender is the client that issued the command, or nil if it is
// connected to another node.
func (f *clientFilter) matches(s, sender *session.Session, now time.Time) bool {
	if s == sender && f.skipMe {
		return false
	}
	if len(f.conditions) == 0 {
		return true
	}
	c := newCandidate(s, now)
	for _, holds := range f.conditions {
		if !holds(c) {
			return false
		}
	}
	return true
}

// checkUsers returns an error if the filter names a user that does not exist.
func (f *clientFilter) checkUsers(srv *session.Server) reply.Error {
	for _, name := range f.users {
		if srv.Admission.Limits().Users.Find(name) == nil {
			return reply.Error("ERR No such user '" + handler.OneLine([]byte(name)) + "'")
		}
	}
	return ""
}

// idParser parses one client ID. It exists because CLIENT LIST and CLIENT KILL reject different IDs.
type idParser func(arg []byte) (int64, reply.Error)

// parse adds the filters in args, which follow the subcommand.
func (f *clientFilter) parse(args [][]byte, parseID idParser) (err reply.Error) {
	f.conditions = map[string]condition{}
	for len(args) > 0 && err == "" {
		if len(args) == 1 {
			return reply.ErrSyntax
		}
		name, values := strings.ToLower(string(args[0])), 1
		switch name {
		case "id", "not-id":
			for values+1 < len(args) && isInteger(args[values+1]) {
				values++
			}
			err = f.addIDs(name, args[1:1+values], parseID)
		case "skipme":
			if f.skipMe = handler.EqualFold(args[1], "yes"); !f.skipMe && !handler.EqualFold(args[1], "no") {
				err = reply.ErrSyntax
			}
		case "maxage", "idle":
			f.conditions[name], err = parseTimeCondition(name, args[1])
		default:
			err = f.addAttribute(name, args[1])
		}
		args = args[1+values:]
	}
	return err
}

func isInteger(arg []byte) bool {
	_, ok := num.ParseInt(arg)
	return ok
}

// addIDs adds an ID or NOT-ID filter.
func (f *clientFilter) addIDs(name string, args [][]byte, parseID idParser) reply.Error {
	ids, listed, wanted := make([]int64, len(args)), map[int64]bool{}, name == "id"
	for i, arg := range args {
		id, err := parseID(arg)
		if err != "" {
			return err
		}
		ids[i], listed[id] = id, true
	}
	if wanted {
		f.ids = ids
	}
	f.conditions[name] = func(c *candidate) bool { return listed[int64(c.session.ID)] == wanted }
	return ""
}

// parseTimeCondition parses the value of MAXAGE or IDLE, which is a minimum in seconds in both cases.
func parseTimeCondition(name string, value []byte) (condition, reply.Error) {
	seconds, ok := num.ParseInt(value)
	switch {
	case !ok:
		return nil, reply.Error("ERR " + name + " is not an integer or out of range")
	case seconds < 1:
		return nil, reply.Error("ERR " + name + " should be greater than 0")
	case name == "idle":
		return func(c *candidate) bool { return int64(c.idle/time.Second) >= seconds }, ""
	}
	return func(c *candidate) bool { return int64(c.age/time.Second) >= seconds }, ""
}

// addAttribute adds one of the filters that have a negated form, whose name starts with "not-".
func (f *clientFilter) addAttribute(name string, value []byte) (err reply.Error) {
	attribute, negated := strings.CutPrefix(name, "not-")
	var holds condition
	switch text := string(value); attribute {
	case "type":
		text, err = parseClientType(value)
		holds = func(c *candidate) bool { return clientType(&c.info) == text }
	case "db":
		holds, err = parseDBCondition(name, value)
	case "flags":
		err = checkLetters(name, value, knownClientFlags)
		holds = hasFlags(text)
	case "capa": // No client has a capability, because Troupe does not have CLIENT CAPA.
		err = checkLetters(name, value, knownCapabilities)
		holds = func(*candidate) bool { return text == "" }
	default:
		get := textAttributes[attribute]
		if get == nil {
			return reply.ErrSyntax
		}
		if attribute == "user" {
			f.users = append(f.users, text)
		}
		// An empty name means that none is set, and matches nothing. Only a user can have the empty name.
		holds = func(c *candidate) bool { return get(c) == text && (text != "" || attribute == "user") }
	}
	f.conditions[name] = func(c *candidate) bool { return holds(c) != negated }
	return err
}

// textAttributes maps each filter that compares text to the attribute that it compares.
var textAttributes = map[string]func(*candidate) string{
	"addr":     func(c *candidate) string { return c.session.Conn.Remote },
	"laddr":    func(c *candidate) string { return c.session.Conn.Local },
	"user":     func(c *candidate) string { return c.info.User.Name },
	"name":     func(c *candidate) string { return c.info.Name },
	"lib-name": func(c *candidate) string { return c.info.Library[0] },
	"lib-ver":  func(c *candidate) string { return c.info.Library[1] },
	"ip": func(c *candidate) string {
		host, _, _ := net.SplitHostPort(c.session.Conn.Remote) // An address without a host matches nothing.
		return host
	},
}

func parseDBCondition(name string, value []byte) (condition, reply.Error) {
	db, ok := num.ParseInt(value)
	switch name = strings.ToUpper(name); {
	case !ok:
		return nil, reply.Error("ERR " + name + " is not an integer or out of range")
	case db < 0 || db >= keyspace.Databases:
		return nil, reply.Error(fmt.Sprintf("ERR %s number should be between 0 and %d", name, keyspace.Databases-1))
	}
	return func(c *candidate) bool { return int64(c.info.DB) == db }, ""
}

// These are the letters that Valkey accepts for FLAGS and CAPA. Some of the flags never occur in Troupe.
const (
	knownClientFlags  = "OSMPxbtRBdcuAUreTIiEN"
	knownCapabilities = "r"
)

// checkLetters returns an error if the value of the named filter has a letter that is not in known.
func checkLetters(name string, value []byte, known string) reply.Error {
	if strings.Trim(string(value), known) == "" {
		return ""
	}
	attribute, negated := strings.CutPrefix(name, "not-")
	filter := "provided"
	if negated {
		filter = strings.ToUpper(name)
	}
	return reply.Error("ERR Unknown " + attribute + " found in the " + filter + " filter: " + handler.OneLine(value))
}

// hasFlags returns the condition that a client has every flag in letters.
func hasFlags(letters string) condition {
	var distinct []rune // Repetitions are dropped, so that the cost per client is bounded.
	for _, flag := range knownClientFlags {
		if strings.ContainsRune(letters, flag) {
			distinct = append(distinct, flag)
		}
	}
	return func(c *candidate) bool {
		return strings.Trim(string(distinct), clientFlags(c.info, c.info.Queued, c.session.Conn.IsUnix())) == ""
	}
}

// These are the client types of the TYPE filter.
const (
	typeNormal = "normal"
	typePubSub = "pubsub"
	typeSlave  = "slave"
	typeMaster = "master"
)

func parseClientType(arg []byte) (string, reply.Error) {
	switch kind := strings.ToLower(string(arg)); kind {
	case typeNormal, typePubSub, typeSlave, typeMaster:
		return kind, ""
	case "replica":
		return typeSlave, ""
	case "primary":
		return typeMaster, ""
	}
	return "", reply.Error("ERR Unknown client type '" + handler.OneLine(arg) + "'")
}

func clientType(info *session.ClientInfo) string {
	switch {
	case info.Link.Is(session.RoleDownstream):
		return typeSlave
	case info.Link.Is(session.RoleUpstream):
		return typeMaster
	case info.Subs > 0:
		return typePubSub
	}
	return typeNormal
}
