package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync"
)

// files holds the console's static assets. They need no build step.
//
//go:embed page
var files embed.FS

// staticHandler serves the static assets. The content security policy restricts scripts, styles and images to this
// origin, but allows API requests to the consoles of other nodes.
func staticHandler() http.Handler {
	dir, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // the directory is embedded in the binary
	}
	index, err := fs.ReadFile(dir, "index.html")
	if err != nil {
		panic(err)
	}
	policy := "default-src 'none'; script-src 'self' 'sha256-" + importMapHash(string(index)) +
		"'; style-src 'self' 'unsafe-inline'; " +
		"connect-src http: https:; img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"
	serve := http.FileServerFS(dir)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache") // the node may restart with a different version
		h.Add("Vary", "Accept-Encoding")
		if gzipped, ok := gzippedAssets()[r.URL.Path]; ok && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			h.Set("Content-Encoding", "gzip")
			h.Set("Content-Type", mime.TypeByExtension(path.Ext(r.URL.Path)))
			_, _ = w.Write(gzipped) // the client may have disconnected
			return
		}
		serve.ServeHTTP(w, r)
	})
}

// gzippedAssets returns the gzipped scripts and stylesheets, keyed by URL path. They are compressed on first use,
// without the comments that fill a line. Line numbers stay the same.
var gzippedAssets = sync.OnceValue(func() map[string][]byte {
	all, z := map[string][]byte{}, gzip.NewWriter(nil)
	commentLine := regexp.MustCompile(`(?m)^ *// .*$`)
	// The files are in memory, so nothing can fail.
	_ = fs.WalkDir(files, "page", func(name string, _ fs.DirEntry, _ error) error {
		if ext := path.Ext(name); ext == ".js" || ext == ".css" {
			var buf bytes.Buffer
			text, _ := files.ReadFile(name)
			if path.Dir(name) == "page" { // The libraries keep their notices.
				text = commentLine.ReplaceAll(text, nil)
			}
			z.Reset(&buf)
			_, _ = z.Write(text)
			_ = z.Close()
			all[strings.TrimPrefix(name, "page")] = buf.Bytes()
		}
		return nil
	})
	return all
})

// importMapHash returns the CSP hash of the page's only inline script, which is its import map.
func importMapHash(index string) string {
	_, rest, _ := strings.Cut(index, `<script type="importmap">`)
	text, _, _ := strings.Cut(rest, "</script>")
	sum := sha256.Sum256([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}
