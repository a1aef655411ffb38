package certs

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Source has the present configuration. It is safe for concurrent use.
type Source struct {
	log     *slog.Logger
	options atomic.Pointer[Options]

	mu            sync.Mutex
	config        *tls.Config
	loadedOptions Options   // what it was last loaded from, or tried to
	stamps        string    // of the files, then
	loadedAt      time.Time // then
}

// NewSource returns a source, or the *Error of Options.Load.
func NewSource(o Options, log *slog.Logger) (s *Source, err error) {
	s = &Source{log: log, loadedOptions: o, stamps: o.fileStamps(), loadedAt: time.Now()}
	s.Set(o)
	if s.config, err = o.Load(); err != nil {
		return nil, err
	}
	return s, nil
}

// Set changes the options for later handshakes.
func (s *Source) Set(o Options) { s.options.Store(&o) }

// Config returns the configuration for one handshake, which the caller must not change. If files have changed it reads them
// again; while they cannot be used, such as a certificate whose key is not written yet, the old ones stay. Sessions of one
// configuration cannot be resumed with the next, so they end with a change of the authority, and after SessionCacheTimeout.
func (s *Source) Config() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := *s.options.Load()
	stamps := o.fileStamps()
	if o == s.loadedOptions && stamps == s.stamps && (s.config.SessionTicketsDisabled || time.Since(s.loadedAt) < o.SessionCacheTimeout) {
		return s.config
	}
	s.loadedOptions, s.stamps, s.loadedAt = o, stamps, time.Now()
	if config, err := o.Load(); err != nil {
		s.log.Warn("the files for TLS have changed and cannot be used: the old ones stay", "error", err)
	} else {
		s.config = config
	}
	return s.config
}

// Ends returns when the present certificate ends.
func (s *Source) NotAfter() time.Time { return s.Config().Certificates[0].Leaf.NotAfter }

// stamps returns a text that changes when one of the files does.
func (o *Options) fileStamps() string {
	var b []byte
	for _, name := range append(o.caFiles(), o.CertFile, o.KeyFile) {
		if info, err := os.Stat(name); err == nil {
			b = fmt.Appendln(b, name, info.ModTime().UnixNano(), info.Size(), info.Mode())
		}
	}
	return string(b)
}
