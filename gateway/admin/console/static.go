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
	"strings"
	"sync"
)

// files are the page. What is there is what runs: nothing builds it.
//
//go:embed page
var files embed.FS

// page serves the files, which may load nothing but each other, and speak to the pages of other nodes.
func staticHandler() http.Handler {
	dir, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // the folder is part of the program
	}
	index, err := fs.ReadFile(dir, "index.html")
	if err != nil {
		panic(err)
	}
	policy := "default-src 'none'; script-src 'self' 'sha256-" + importMapHash(string(index)) + "'; style-src 'self' 'unsafe-inline'; " +
		"connect-src http: https:; img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"
	serve := http.FileServerFS(dir)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache") // a node may have another version after its restart
		h.Add("Vary", "Accept-Encoding")
		if small, ok := compressed()[r.URL.Path]; ok && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			h.Set("Content-Encoding", "gzip")
			h.Set("Content-Type", mime.TypeByExtension(path.Ext(r.URL.Path)))
			_, _ = w.Write(small) // who asked may have gone
			return
		}
		serve.ServeHTTP(w, r)
	})
}

// compressed has the scripts and styles by their paths. They are compressed when the page is first opened.
var compressed = sync.OnceValue(func() map[string][]byte {
	all, z := map[string][]byte{}, gzip.NewWriter(nil)
	_ = fs.WalkDir(files, "page", func(name string, _ fs.DirEntry, _ error) error { // nothing fails in memory
		if ext := path.Ext(name); ext == ".js" || ext == ".css" {
			var small bytes.Buffer
			text, _ := files.ReadFile(name)
			z.Reset(&small)
			_, _ = z.Write(text)
			_ = z.Close()
			all[strings.TrimPrefix(name, "page")] = small.Bytes()
		}
		return nil
	})
	return all
})

// importMap returns the hash by which the browser lets the only script inside the page pass: the map of its modules.
func importMapHash(index string) string {
	_, rest, _ := strings.Cut(index, `<script type="importmap">`)
	text, _, _ := strings.Cut(rest, "</script>")
	sum := sha256.Sum256([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}
