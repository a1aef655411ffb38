package config

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// MachineLimits lists the cluster-wide settings that depend on a machine's resources. Without an override, each node
// keeps its own value, and the nodes may well differ.
var MachineLimits = []string{"maxmemory", "maxclients", "maxmemory-clients", "backup-backlog-size"}

// Safeguards lists the other cluster-wide settings for which each node keeps its own value. They protect its ports and
// its files, which a flag on another machine must not put at risk.
var Safeguards = []string{"protected-mode", "aof-load-truncated", "shutdown-on-sigint", "shutdown-on-sigterm"}

// shared reports whether the catalog chooses one value of p from the nodes' flags and files.
func (p *parameter) shared() bool {
	return !p.internal && p.noEffectReason == "" && p.fixedReason == "" && p.noOwnValueReason() == "" &&
		!slices.Contains(MachineLimits, p.name) && !slices.Contains(Safeguards, p.name)
}

// standard returns the default of p.
func (p *parameter) standard() value {
	v, _ := p.kind.parse(value{text: p.defaultValue}, p.defaultValue) // Every default is valid.
	return v
}

// choice is the value that a shared parameter has unless it is overridden; see catalog.ChosenSetting.
type choice struct {
	value            value
	unnamed, dropped bool
}

// Named returns the shared settings that this node's flags or file name, as name-value pairs.
func (s *Store) Named() (pairs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range parameters {
		if p := &parameters[i]; s.file.named[p] && p.shared() {
			pairs = append(pairs, p.name, s.file.values[p].text)
		}
	}
	return pairs
}

// AdoptAsMember is like AdoptAll, but a shared setting without an override gets the cluster's chosen value, or else the
// default, instead of this node's own value. self is this node's number.
func (s *Store) AdoptAsMember(pairs []string, chosen []catalog.ChosenSetting, self topology.MemberNumber) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chosen = map[*parameter]choice{}
	for i := range parameters {
		if p := &parameters[i]; p.shared() {
			s.chosen[p] = choice{value: p.standard()}
		}
	}
	var errs []error
	for i := range chosen {
		c := &chosen[i]
		p := s.params[c.Name]
		if p == nil || !p.shared() {
			errs = append(errs, fmt.Errorf("%s is not a cluster-wide setting in this version", oneLine(c.Name)))
		} else if v, reason := p.parseAtStart(c.Value); reason != "" {
			errs = append(errs, fmt.Errorf("%s: %s", p.name, reason))
		} else {
			s.chosen[p] = choice{v, c.Unnamed, c.DroppedBy(self)}
		}
	}
	return errors.Join(append(errs, s.adoptAll(pairs))...)
}

// ValueAfterUnset returns the value that a setting would have after TROUPE UNSET. The setting must exist.
func (s *Store) ValueAfterUnset(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.params[name]
	switch c, isShared := s.chosen[p]; {
	case !isShared:
		return s.file.values[p].text
	case c.unnamed:
		return p.standard().text
	default:
		return c.value.text
	}
}
