package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
)

// A node's own value of a setting comes from its flags, its environment, its file or the default. An override is a
// value in the catalog, which CONFIG SET has put there and which takes precedence on all nodes. Without an override,
// most settings have the value that the catalog has chosen from the own values of all nodes; see parameter.shared.

// noOwnValueReason returns why the own values of p never apply again once it has a value in the catalog, or "" if they
// can.
func (p *parameter) noOwnValueReason() string {
	switch {
	case p.scope == scopeNode:
		return "each node has its own value, and CONFIG SET lasts only until that node restarts"
	case p.immutable:
		return "CONFIG SET cannot change it"
	case p.name == "requirepass":
		return "it is a part of the cluster's users; change it with CONFIG SET"
	case p.name == "replication-factor" || slices.Contains(CatalogOnly, p.name):
		return "the nodes' flags and files apply to it only when they create a cluster; change it with CONFIG SET"
	}
	return ""
}

// AdoptAll is like Adopt, but pairs holds all of the cluster's values. A setting whose override has been removed since
// the previous call returns to the node's own value.
func (s *Store) AdoptAll(pairs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.adoptAll(pairs)
}

func (s *Store) adoptAll(pairs []string) error {
	values := maps.Clone(s.values)
	for p := range s.overridden {
		values[p] = s.file.values[p]
	}
	for p, c := range s.chosen {
		values[p] = c.value
	}
	s.overridden = map[*parameter]bool{}
	for pair := range slices.Chunk(pairs, 2) {
		if p := s.params[pair[0]]; p != nil && !p.internal && p.noOwnValueReason() == "" {
			s.overridden[p] = true
		}
	}
	return s.adopt(values, pairs)
}

// Overridden reports whether any of the named settings has a value that TROUPE UNSET removes: an override, or a chosen
// value that no node names.
func (s *Store) Overridden(names ...string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(names, func(name string) bool {
		return s.overridden[s.params[name]] || s.chosen[s.params[name]].unnamed
	})
}

// Removable returns the canonical names of the given settings, or the error reply for the client if the override of one
// of them cannot be removed.
func (s *Store) Removable(args [][]byte) (names []string, err reply.Error) {
	for _, arg := range args {
		p := s.params[strings.ToLower(string(arg))]
		if p == nil || p.internal {
			return nil, reply.Error("ERR unknown setting '" + oneLine(string(arg)) + "'")
		}
		reason := p.noOwnValueReason()
		if p.name == "appendfsync" {
			reason = "the cluster must know it to recover from a power failure; change it with CONFIG SET"
		}
		if reason != "" {
			return nil, reply.Error(fmt.Sprintf("ERR %s cannot be unset, because %s", p.name, reason))
		}
		if !slices.Contains(names, p.name) {
			names = append(names, p.name)
		}
	}
	return names, ""
}

// Origin says where a node's value of a cluster-wide setting comes from.
type Origin struct {
	Name string
	// Value is in force. Own is the node's own value, or the chosen one if the node has never named the setting.
	Value, Own string
	Overridden bool
	Unnamed    bool // all nodes that named the chosen value have left
	// Secret is true if the values are free text, which can be a password or a URL that contains a token.
	Secret bool
}

// Origins describes the effective cluster-wide settings whose value or own value is not the default. It omits those
// that do not depend on the node's own value.
func (s *Store) Origins() (origins []Origin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range parameters {
		p := &parameters[i]
		if p.internal || p.noEffectReason != "" || p.noOwnValueReason() != "" {
			continue
		}
		current, own := s.values[p], s.file.values[p]
		c, isShared := s.chosen[p]
		if isShared && !s.file.named[p] && !c.dropped {
			own = c.value
		}
		if standard := p.standard(); current != standard || own != standard {
			_, secret := p.kind.(plainText)
			origins = append(origins, Origin{p.name, current.text, own.text, s.overridden[p], c.unnamed, secret})
		}
	}
	return origins
}
