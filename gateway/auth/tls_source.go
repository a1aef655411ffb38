package auth

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// TLSSource provides the current server TLS configuration. It is safe for concurrent use.
type TLSSource struct {
	log     *slog.Logger
	options atomic.Pointer[TLSOptions]

	mu            sync.Mutex
	config        *tls.Config
	loadedOptions TLSOptions // options used by the last load attempt
	stamps        string     // result of fileStamps at the last load attempt
	loadedAt      time.Time  // time of the last load attempt
}

// NewTLSSource loads the initial configuration and returns a TLSSource. Any error is a *TLSError.
func NewTLSSource(o TLSOptions, log *slog.Logger) (s *TLSSource, err error) {
	s = &TLSSource{log: log, loadedOptions: o, stamps: o.fileStamps(), loadedAt: time.Now()}
	s.Set(o)
	if s.config, err = o.Load(); err != nil {
		return nil, err
	}
	return s, nil
}

// Set changes the options for subsequent handshakes.
func (s *TLSSource) Set(o TLSOptions) { s.options.Store(&o) }

// Config returns the configuration for one handshake. The caller must not modify it.
//
// Config reloads the files if they have changed. It keeps the previous configuration while the new files are unusable,
// for example when a certificate has been written but its key has not.
//
// TLS sessions cannot be resumed across a reload, so a CA change invalidates them. To expire old sessions, Config also
// reloads once SessionCacheTimeout has elapsed.
func (s *TLSSource) Config() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := *s.options.Load()
	stamps := o.fileStamps()
	if o == s.loadedOptions && stamps == s.stamps &&
		(s.config.SessionTicketsDisabled || time.Since(s.loadedAt) < o.SessionCacheTimeout) {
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
func (s *TLSSource) NotAfter() time.Time { return s.Config().Certificates[0].Leaf.NotAfter }

// fileStamps returns a string that changes whenever one of the certificate files changes.
func (o *TLSOptions) fileStamps() string {
	var b []byte
	for _, name := range append(o.caFiles(), o.CertFile, o.KeyFile) {
		if info, err := os.Stat(name); err == nil {
			b = fmt.Appendln(b, name, info.ModTime().UnixNano(), info.Size(), info.Mode())
		}
	}
	return string(b)
}
