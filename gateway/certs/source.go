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

// Source provides the current server TLS configuration. It is safe for concurrent use.
type Source struct {
	log     *slog.Logger
	options atomic.Pointer[Options]

	mu            sync.Mutex
	config        *tls.Config
	loadedOptions Options   // options used by the last load attempt
	stamps        string    // result of fileStamps at the last load attempt
	loadedAt      time.Time // time of the last load attempt
}

// NewSource loads the initial configuration and returns a Source. It fails with the *Error from Options.Load.
func NewSource(o Options, log *slog.Logger) (s *Source, err error) {
	s = &Source{log: log, loadedOptions: o, stamps: o.fileStamps(), loadedAt: time.Now()}
	s.Set(o)
	if s.config, err = o.Load(); err != nil {
		return nil, err
	}
	return s, nil
}

// Set changes the options for subsequent handshakes.
func (s *Source) Set(o Options) { s.options.Store(&o) }

// Config returns the configuration for one handshake. The caller must not modify it. Config reloads the files if they
// have changed, and keeps the previous configuration while the new files are unusable, for example when a certificate
// has been written but its key has not. TLS sessions cannot be resumed across a reload, so they expire when the CA
// changes, and after SessionCacheTimeout.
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
		s.log.Warn("TLS reload failed; keeping the previous certificates", "error", err)
	} else {
		s.config = config
	}
	return s.config
}

// NotAfter returns the expiry time of the current certificate.
func (s *Source) NotAfter() time.Time { return s.Config().Certificates[0].Leaf.NotAfter }

// fileStamps returns a string that changes whenever one of the certificate files changes.
func (o *Options) fileStamps() string {
	var b []byte
	for _, name := range append(o.caFiles(), o.CertFile, o.KeyFile) {
		if info, err := os.Stat(name); err == nil {
			b = fmt.Appendln(b, name, info.ModTime().UnixNano(), info.Size(), info.Mode())
		}
	}
	return string(b)
}
