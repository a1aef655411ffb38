package config

import (
	"slices"
	"strings"
)

// shownText lists the free-text settings that hold only addresses, paths or options.
var shownText = []string{
	"aclfile", "alert-silence", "bind", "dir", "logfile", "pidfile", "tls-ca-cert-dir", "tls-ca-cert-file",
	"tls-cert-file", "tls-ciphers", "tls-ciphersuites", "tls-client-cert-file", "tls-client-key-file", "tls-key-file",
	"tls-protocols", "unixsocket",
}

// Redacted returns the settings that clients can read, ordered by name. Values that could hold a secret are replaced
// with hidden, unless they are empty or the default.
func (s *Store) Redacted(hidden string) (settings []Pair) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range parameters {
		p := &parameters[i]
		if p.internal {
			continue
		}
		text := s.displayValue(p)
		if text != "" && text != p.defaultValue && !p.neverSecret() {
			text = hidden
		}
		settings = append(settings, Pair{p.name, text})
	}
	slices.SortFunc(settings, func(a, b Pair) int { return strings.Compare(a.Name, b.Name) })
	return settings
}

// neverSecret reports whether the parameter's kind or purpose rules out a secret.
func (p *parameter) neverSecret() bool {
	switch p.kind.(type) {
	case boolean, integer, bytesOrPercent, powerOfTwo, fileMode, enum, fileName, hostName, shutdownFlags, percentiles,
		duration, keyspaceEvents, outputLimits, savePoints:
		return true
	}
	return slices.Contains(shownText, p.name)
}
