package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/importer"
	"github.com/troupedb/troupe/shard/words"
)

// uploadChunk is how many bytes of files go to the node with one command.
const uploadChunk = 256 << 10

// fromFiles replaces the cluster's keys by those of files. confirm is asked once these are known to be there.
func (m *importing) fromFiles(paths []string, confirm func() error) error {
	paths, err := withManifest(paths)
	if err != nil {
		return err
	}
	var files []io.Reader
	size := int64(0)
	for _, path := range paths {
		f, n, err := openRedisFile(path)
		if err != nil {
			return err
		}
		defer f.Close()
		files, size = append(files, f), size+n
	}
	if err := confirm(); err != nil {
		return err
	}
	st, err := m.upload(io.MultiReader(files...), size)
	if err != nil {
		return err
	}
	m.saySkipped(&st)
	what := count(st.Keys) + " keys"
	if st.Applied > 0 {
		what += " and " + count(st.Applied) + " commands"
	}
	m.say("%s", strings.TrimSpace(fmt.Sprintf("Imported %s in %.1f s. %s", what, time.Since(m.began).Seconds(), st.Note)))
	return nil
}

// upload sends the node so many bytes of files, and returns when the cluster has their keys.
func (m *importing) upload(in io.Reader, size int64) (st importer.Status, err error) {
	defer m.erase()
	if st, err = m.ask("FILES"); err != nil {
		return st, err
	}
	m.began = time.Now()
	chunk := make([]byte, uploadChunk)
	for sent := int64(0); ; {
		n, err := in.Read(chunk)
		if err = cmp.Or(context.Cause(m.ctx), err); err != nil && err != io.EOF {
			_, stuck := m.ask("STOP")
			return st, errors.Join(fmt.Errorf("the import was stopped: %w", err), stuck)
		}
		if st, err = m.ask("DATA", string(chunk[:n])); err != nil || st.Phase == importer.Done {
			return st, err
		}
		if sent += int64(n); n == 0 {
			m.progress(fmt.Sprintf("Loaded %s keys and %s commands.", count(st.Keys), count(st.Applied)))
			continue
		}
		m.progress(fmt.Sprintf("Sent and verified %d %%.%s", 100*sent/max(size, sent), timeLeft(m.began, sent, size)))
	}
}

// openRedisFile opens an RDB file or an AOF, and returns its size.
func openRedisFile(path string) (f *os.File, size int64, err error) {
	if f, err = os.Open(path); err != nil {
		return nil, 0, fmt.Errorf("%w: a source is a file, or is written redis://HOST:PORT", err)
	}
	head := make([]byte, len("VALKEY"))
	n, _ := f.ReadAt(head, 0) // an AOF may be empty
	about, err := f.Stat()
	if err == nil && (!about.Mode().IsRegular() || n > 0 && !importer.IsRDB(head) && head[0] != '*' && head[0] != '#') {
		err = fmt.Errorf("%s is neither an RDB file nor an AOF", path)
	}
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, about.Size(), nil
}

// withManifest returns the files of an AOF in their order if paths is its folder or its manifest, else paths.
func withManifest(paths []string) ([]string, error) {
	manifest := paths[0]
	if entries, err := os.ReadDir(manifest); err == nil {
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) != ".manifest" })
		if len(entries) != 1 {
			return nil, fmt.Errorf("%s is no appendonlydir with one manifest: name a file in it", manifest)
		}
		manifest = filepath.Join(manifest, entries[0].Name())
	}
	if len(paths) > 1 || filepath.Ext(manifest) != ".manifest" {
		return paths, nil
	}
	text, err := os.ReadFile(manifest)
	if err != nil {
		return nil, err
	}
	byType := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if line[0] == '#' {
			continue
		}
		all, ok := words.Split(line)
		fields := map[string]string{}
		for i := 0; i+1 < len(all); i += 2 {
			fields[all[i]] = all[i+1]
		}
		if !ok || !filepath.IsLocal(fields["file"]) || !slices.Contains([]string{"b", "i", "h"}, fields["type"]) {
			return nil, fmt.Errorf("%s is damaged: %q names no file", manifest, line)
		}
		byType[fields["type"]] = append(byType[fields["type"]], filepath.Join(filepath.Dir(manifest), fields["file"]))
	}
	return append(byType["b"], byType["i"]...), nil // the base and its increments; h is history
}
