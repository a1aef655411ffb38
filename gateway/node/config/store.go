package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Store holds a node's settings. It is safe for concurrent use.
type Store struct {
	mu     sync.Mutex
	params map[string]*parameter // by name and by alias
	values map[*parameter]value
	// overridden holds the parameters for which the cluster had a value at the last AdoptAll.
	overridden map[*parameter]bool
	// chosen has the cluster's choice for every shared parameter. It is nil until the node has joined.
	chosen map[*parameter]choice
	names  []string // sorted names that wildcard patterns can match
	// clientCapacity returns how many of n requested client connections the machine can support.
	clientCapacity func(n int64) int64
	subscribers    []func(*Snapshot)
	file           fileState
	certs          *certs.Source       // set by LoadTLS
	upstream       *admission.Upstream // set by SetUpstream
	superseded     bool                // set by SetUpstream
}

// New returns a Store with the default settings, overridden by initial, which may name any parameter. It returns a
// *StartError if a value is invalid. clientCapacity returns how many of n client connections the machine can support.
func New(initial map[string]string, clientCapacity func(n int64) int64) (*Store, error) {
	s := &Store{params: map[string]*parameter{}, values: map[*parameter]value{}, clientCapacity: clientCapacity}
	s.file.named = map[*parameter]bool{}
	for i := range parameters {
		p := &parameters[i]
		s.params[p.name] = p
		if p.alias != "" {
			s.params[p.alias] = p
		}
		text, ok := initial[p.name]
		if !ok {
			text = p.defaultValue
		}
		v, reason := p.parseAtStart(text)
		if reason != "" {
			return nil, &StartError{p.name, text, reason}
		}
		s.values[p], s.file.named[p] = v, ok
	}
	s.file.values = s.values
	s.names = slices.DeleteFunc(slices.Sorted(maps.Keys(s.params)), func(name string) bool {
		return s.params[name].internal || s.params[name].hidden
	})
	return s, nil
}

// Subscribe calls apply with the current settings, and again after every change. The calls do not overlap, and apply
// must not use the Store.
func (s *Store) Subscribe(apply func(*Snapshot)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscribers = append(s.subscribers, apply)
	apply(s.snapshot())
}

// Pair is the name and value of one setting.
type Pair struct{ Name, Value string }

// Metadata describes a setting for display to users.
type Metadata struct {
	Default string `json:"default"`
	PerNode bool   `json:"per_node"` // each node has its own value
	Fixed   bool   `json:"fixed"`    // CONFIG SET cannot change it
	Ignored string `json:"ignored"`  // why the setting has no effect, or "" if it takes effect
}

// Describe returns the metadata of all settings by name, excluding aliases.
func Describe() map[string]Metadata {
	all := map[string]Metadata{}
	for i := range parameters {
		if p := &parameters[i]; !p.internal {
			all[p.name] = Metadata{
				p.defaultValue, p.scope == scopeNode, p.immutable || p.fixedReason != "", p.noEffectReason,
			}
		}
	}
	return all
}

// Validate returns the reason why text is not a valid value for the named parameter, or "" if it is valid. The
// parameter must exist.
func Validate(name, text string) (reason string) {
	for i := range parameters {
		if parameters[i].name == name {
			_, reason = parameters[i].parseAtStart(text)
		}
	}
	return reason
}

// parseAtStart parses a value that is given at startup. It returns the reason if the value is invalid or unsafe.
func (p *parameter) parseAtStart(text string) (v value, reason string) {
	v, reason = p.kind.parse(value{text: p.defaultValue}, text)
	if reason == "" && p.unsafeValue != "" && v.text == p.unsafeValue {
		reason = p.unsafeValue + " is not supported, and would be unsafe to ignore: " + p.noEffectReason
	}
	return v, reason
}

// StartError reports an invalid value given at startup.
type StartError struct{ Name, Value, Reason string }

func (e *StartError) Error() string { return e.Name + " " + e.Value + ": " + e.Reason }

// Value returns the current value of a parameter as text. It panics if the parameter does not exist, so name must not
// come from a client.
func (s *Store) Value(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.params[name]
	if p == nil {
		panic("config: unknown parameter " + name)
	}
	return s.values[p].text
}

// Get returns the settings whose names match one of the patterns. A name without wildcards is returned as the client
// spelled it.
func (s *Store) Get(patterns [][]byte) []Pair {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []Pair
	seen := map[string]bool{}
	add := func(displayName, name string) {
		if p := s.params[name]; p != nil && !p.internal && !seen[displayName] {
			seen[displayName] = true
			found = append(found, Pair{Name: displayName, Value: s.displayValue(p)})
		}
	}
	for _, pattern := range patterns {
		if !strings.ContainsAny(string(pattern), "[*?") {
			add(string(pattern), strings.ToLower(string(pattern)))
			continue
		}
		for _, name := range s.names {
			if glob.Match(pattern, []byte(name), true) {
				add(name, name)
			}
		}
	}
	return found
}

// displayValue returns a parameter's value as CONFIG GET reports it.
func (s *Store) displayValue(p *parameter) string {
	switch p.name {
	case "replicaof":
		if upstream := s.upstream; upstream != nil {
			return upstream.Host + " " + strconv.Itoa(upstream.Port)
		}
	case "notify-keyspace-events":
		return displayEvents(engine.Class(s.values[p].n))
	}
	return s.values[p].text
}

// Set atomically applies pairs of name and value. It returns the error reply for the client, or "" on success.
func (s *Store) Set(pairs [][]byte) reply.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, values, err := s.previewPairs(pairs)
	if err != "" {
		return err
	}
	s.apply(values)
	return ""
}

// apply replaces the current values and passes them to the subscribers.
func (s *Store) apply(values map[*parameter]value) {
	previous := s.values
	s.values = values
	snapshot := s.snapshot()
	for i := range parameters {
		if p := &parameters[i]; p.noEffectReason != "" && values[p] != previous[p] {
			snapshot.Ineffective = append(snapshot.Ineffective,
				Description{Name: p.name, NoEffectReason: p.noEffectReason})
		}
	}
	for _, apply := range s.subscribers {
		apply(snapshot)
	}
}

// Split validates pairs like Set, and separates the cluster-wide settings from the node-local ones. The cluster-wide
// values are in their canonical form.
func (s *Store) Split(pairs [][]byte) (clusterWide []string, local [][]byte, err reply.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes, values, err := s.previewPairs(pairs)
	if err != "" {
		return nil, nil, err
	}
	for i, p := range changes {
		if p.scope != scopeCluster {
			local = append(local, pairs[2*i], pairs[2*i+1])
		} else {
			clusterWide = append(clusterWide, p.name, values[p].text)
		}
	}
	return clusterWide, local, ""
}

// Adopt applies cluster-wide settings, given as pairs of name and value. The error lists the settings that this node
// could not apply. All others are applied regardless.
//
// Cluster-wide values take precedence over the node's startup values. Adopt does not check for conflicts between
// values: the node that set them has already checked, and all nodes must reach the same result after concurrent
// changes.
func (s *Store) Adopt(pairs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.adopt(maps.Clone(s.values), pairs)
}

// adopt applies pairs to values, which it takes ownership of, and makes the result current.
func (s *Store) adopt(values map[*parameter]value, pairs []string) error {
	var errs []error
	for i := 0; i+1 < len(pairs); i += 2 {
		p := s.params[pairs[i]]
		if p == nil || p.scope == scopeNode || p.immutable {
			errs = append(errs, fmt.Errorf("%s is not a cluster-wide setting in this version", oneLine(pairs[i])))
			continue
		}
		v, reason := p.kind.parse(values[p], pairs[i+1])
		if reason == "" && p.fixedReason != "" && v != values[p] {
			reason = p.fixedReason
		}
		if reason != "" {
			errs = append(errs, fmt.Errorf("%s: %s", p.name, reason))
			continue
		}
		values[p] = v
	}
	if n := values[s.params["maxclients"]].n; s.clientCapacity(n) < n {
		errs = append(errs,
			fmt.Errorf("maxclients: this node is limited to %d clients by `ulimit -n`", s.clientCapacity(n)))
	}
	if !maps.Equal(values, s.values) {
		s.apply(values)
	}
	return errors.Join(errs...)
}

// previewPairs validates pairs and applies them to a copy of the current values, leaving the store unchanged. It
// returns the affected parameters in argument order, and the copy. If requirepass changes, requirepassSuperseded is
// cleared and appended to those parameters.
func (s *Store) previewPairs(pairs [][]byte) ([]*parameter, map[*parameter]value, reply.Error) {
	if len(pairs)%2 != 0 {
		return nil, nil, reply.ErrSyntax
	}
	changes, err := s.lookupSettable(pairs)
	if err != "" {
		return nil, nil, err
	}
	values := maps.Clone(s.values)
	for i, p := range changes {
		v, reason := p.kind.parse(values[p], string(pairs[2*i+1]))
		if reason == "" && p.fixedReason != "" && v != s.values[p] {
			reason = p.fixedReason
		}
		if reason != "" {
			return nil, nil, SetError(strings.ToLower(string(pairs[2*i])), reason)
		}
		values[p] = v
	}
	if name, reason := s.checkCapacity(values); reason != "" {
		return nil, nil, SetError(name, reason)
	}
	if name, reason := s.checkCuckoo(changes, values); reason != "" {
		return nil, nil, SetError(name, reason)
	}
	if name, reason := s.validateTLS(changes, values); reason != "" {
		return nil, nil, SetError(name, reason)
	}
	if p := s.params["requirepass"]; values[p] != s.values[p] {
		changes, values[s.params[requirepassSuperseded]] = append(changes, s.params[requirepassSuperseded]), value{}
	}
	return changes, values, ""
}

// lookupSettable returns the parameters named in pairs, or an error if one of them cannot be set.
func (s *Store) lookupSettable(pairs [][]byte) ([]*parameter, reply.Error) {
	var found []*parameter
	for i := 0; i < len(pairs); i += 2 {
		name := string(pairs[i])
		p := s.params[strings.ToLower(name)]
		switch {
		case p == nil || p.internal:
			return nil,
				reply.Error("ERR Unknown option or number of arguments for CONFIG SET - '" + oneLine(name) + "'")
		case p.immutable:
			return nil, SetError(name, "can't set immutable config")
		case slices.Contains(found, p):
			return nil, SetError(name, "duplicate parameter")
		case len(pairs[i+1]) > catalog.MaxSettingValue:
			return nil,
				SetError(name, fmt.Sprintf("argument must not be longer than %d bytes", catalog.MaxSettingValue))
		}
		found = append(found, p)
	}
	return found, ""
}

// checkCapacity checks that the host can support the new values. It returns the name of the offending setting and the
// reason, or two empty strings.
func (s *Store) checkCapacity(values map[*parameter]value) (name, reason string) {
	clients := s.params["maxclients"]
	if n := values[clients].n; values[clients] != s.values[clients] && s.clientCapacity(n) < n {
		return "maxclients", fmt.Sprintf("The operating system is not able to handle the specified number of "+
			"clients, try with %d", s.clientCapacity(n))
	}
	return "", ""
}

// SetError returns the reply to a CONFIG SET that has failed because of the named setting.
func SetError(name, reason string) reply.Error {
	return reply.Error("ERR CONFIG SET failed (possibly related to argument '" + oneLine(name) + "') - " + reason)
}

// oneLine replaces CR and LF with spaces so that client input cannot terminate an error line early.
func oneLine(word string) string {
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(word)
}

func (s *Store) number(name string) int64 { return s.values[s.params[name]].n }
func (s *Store) text(name string) string  { return s.values[s.params[name]].text }
func (s *Store) enabled(name string) bool { return s.number(name) != 0 }
