package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard/argbuf"
)

// uploadChunk is the number of file bytes sent to the node per command.
const uploadChunk = 256 << 10

// fromFiles replaces the cluster's keys with the contents of the files. It calls confirm after opening the files and
// before uploading them.
func (r *importRun) fromFiles(paths []string, confirm func() error) error {
	st, err := r.loadFiles(paths, confirm, func() error { return nil })
	if err != nil {
		return err
	}
	summary := formatCount(st.Keys) + " keys"
	if st.Applied > 0 {
		summary += " and " + formatCount(st.Applied) + " commands"
	}
	r.printf("%s",
		strings.TrimSpace(fmt.Sprintf("Imported %s in %.1f s. %s", summary, time.Since(r.began).Seconds(), st.Note)))
	return nil
}

// loadFiles is like fromFiles, but prints no summary. It calls check once clients can no longer write, and leaves the
// cluster unchanged if that fails.
func (r *importRun) loadFiles(paths []string, confirm, check func() error) (st upstream.Status, _ error) {
	files, err := listFiles(paths)
	if err != nil {
		return st, err
	}
	var contents []io.Reader
	size := int64(0)
	for i, file := range files {
		f, n, err := openRedisFile(file)
		if err != nil {
			return st, err
		}
		defer f.Close()
		files[i].Size = n
		// Limit the read, because a running server keeps appending to its AOF.
		contents, size = append(contents, io.LimitReader(f, n)), size+n
	}
	list, err := json.Marshal(files)
	if err != nil {
		return st, err
	}
	if err := confirm(); err != nil {
		return st, err
	}
	if _, err := r.call("FILES"); err != nil {
		return st, err
	}
	if err := check(); err != nil {
		_, cancelErr := r.call("CANCEL")
		return st, errors.Join(err, cancelErr)
	}
	st, err = r.upload(io.MultiReader(bytes.NewReader(append(list, '\n')), io.MultiReader(contents...)), size)
	if err == nil {
		r.printWarnings(&st)
	}
	return st, err
}

// upload streams the files to the node, and returns when the cluster has loaded them. size is their total length, for
// the progress line.
func (r *importRun) upload(in io.Reader, size int64) (st upstream.Status, err error) {
	defer r.clearProgress()
	r.began = time.Now()
	chunk := make([]byte, uploadChunk)
	for sent := int64(0); ; {
		n, err := in.Read(chunk)
		if err = cmp.Or(context.Cause(r.ctx), err); err != nil && err != io.EOF {
			return r.cancelUpload(err)
		}
		// At the end of the input, the chunk is empty. That marks the end of the upload, and repeating it polls the
		// node until the files are loaded.
		if st, err = r.call("DATA", string(chunk[:n])); err != nil || st.Phase == upstream.Done {
			return st, err
		}
		if sent += int64(n); n == 0 {
			r.progress(fmt.Sprintf("Loaded %s keys and %s commands.", formatCount(st.Keys), formatCount(st.Applied)))
			continue
		}
		r.progress(fmt.Sprintf("Sent and verified %d%%.%s", 100*sent/max(size, sent), timeLeft(r.began, sent, size)))
	}
}

// cancelUpload stops an upload because of cause, and waits while the node brings the previous keys back. It succeeds if
// the import had already finished.
func (r *importRun) cancelUpload(cause error) (upstream.Status, error) {
	r.printf("Stopping. If keys have already been replaced, the previous ones are loaded again first.")
	st, err := r.call("CANCEL")
	switch {
	case err != nil:
		return st, errors.Join(cause, err)
	case st.Phase == upstream.Failed:
		return st, fmt.Errorf("%w: %s", cause, st.Problem)
	}
	return st, nil
}

// openRedisFile opens an RDB file or an AOF, and returns its size.
func openRedisFile(file upstream.File) (f *os.File, size int64, err error) {
	path := file.Name
	if f, err = os.Open(path); err != nil {
		if at := strings.LastIndexByte(path, '@'); at >= 0 { // It may be a mistyped URL with a password.
			err = fmt.Errorf("open ***%s: %w", path[at:], errors.Unwrap(err))
		}
		return nil, 0, fmt.Errorf("%w; the source must be a file or redis://HOST:PORT", err)
	}
	head := make([]byte, len("VALKEY"))
	n, _ := f.ReadAt(head, 0) // an AOF may be empty
	info, err := f.Stat()
	if err == nil && (!info.Mode().IsRegular() || n > 0 && !upstream.IsRDB(head) && head[0] != '*' && head[0] != '#') {
		err = fmt.Errorf("%s is neither an RDB file nor an AOF", path)
	}
	if err == nil && info.Size() == 0 && !file.MayBeEmpty {
		err = fmt.Errorf("%s is empty, so it is neither an RDB file nor an AOF", path)
	}
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// aofPartName matches the path of a file of a multi-part AOF. Its first group is the same for all files of that AOF.
var aofPartName = regexp.MustCompile(`^(.+)\.\d+\.(?:base\.rdb|base\.aof|incr\.aof)$`)

// listFiles returns the files to upload, with those of each server adjacent and in load order. Each path holds the data
// of one server, except that the parts of a multi-part AOF may be given one by one.
func listFiles(paths []string) ([]upstream.File, error) {
	var servers [][]upstream.File
	byAOF := map[string]int{} // index in servers
	for _, path := range paths {
		files, err := expandPath(path)
		if err != nil {
			return nil, err
		}
		if part := aofPartName.FindStringSubmatch(filepath.Clean(path)); part != nil {
			if i, seen := byAOF[part[1]]; seen {
				servers[i] = append(servers[i], files...)
				continue
			}
			byAOF[part[1]] = len(servers)
		}
		servers = append(servers, files)
	}
	for _, files := range servers {
		for i := range files {
			files[i].Continues = i > 0
		}
	}
	return slices.Concat(servers...), nil
}

// expandPath returns the files of an AOF directory or manifest, in load order. Any other path is returned unchanged.
func expandPath(path string) (files []upstream.File, err error) {
	manifest := path
	if entries, err := os.ReadDir(path); err == nil {
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) != ".manifest" })
		if len(entries) != 1 {
			return nil, directoryError(path)
		}
		manifest = filepath.Join(path, entries[0].Name())
	}
	if filepath.Ext(manifest) != ".manifest" {
		return []upstream.File{{Name: path}}, nil
	}
	text, err := os.ReadFile(manifest)
	if err != nil {
		return nil, err
	}
	if files, err = parseManifest(string(text), filepath.Dir(manifest)); err != nil {
		return nil, fmt.Errorf("%s is corrupt: %w", manifest, err)
	}
	return files, nil
}

// directoryError explains what to pass instead of a directory that is not an appendonlydir.
func directoryError(dir string) error {
	if pathExists(filepath.Join(dir, "troupe-archive")) {
		return fmt.Errorf("%s is the archive of a continuous backup; to load its newest point, run `troupe restore %s`",
			dir, suggest.Quote(dir))
	}
	return fmt.Errorf("%s is a directory, but not an appendonlydir with exactly one manifest; pass the RDB file, AOF "+
		"or manifest to import", dir)
}

// parseManifest parses an AOF manifest and returns the base file followed by the incremental files. File names are
// resolved against dir.
func parseManifest(text, dir string) ([]upstream.File, error) {
	var base, increments []upstream.File
	var lastSeq int
	seen := map[string]bool{}
	for line := range strings.Lines(text) {
		if line[0] == '#' {
			continue
		}
		tokens, ok := argbuf.Split(line)
		fields := map[string]string{}
		for i := 0; i+1 < len(tokens); i += 2 {
			fields[tokens[i]] = tokens[i+1]
		}
		name, kind := fields["file"], fields["type"]
		seq, err := strconv.Atoi(fields["seq"])
		file := upstream.File{Name: filepath.Join(dir, name), MayBeEmpty: filepath.Ext(name) != ".rdb"}
		switch {
		case !ok || len(tokens)%2 != 0 || err != nil || !filepath.IsLocal(name) || !strings.HasSuffix(line, "\n"):
			return nil, fmt.Errorf("the line %q is malformed or incomplete", line)
		case kind == "h": // A history file, which an AOF rewrite has superseded.
			continue
		case seen[name]:
			return nil, fmt.Errorf("it lists %s twice", name)
		case kind == "b" && len(base) > 0:
			return nil, errors.New("it lists two base files")
		case kind == "b":
			base = append(base, file)
		case kind != "i":
			return nil, fmt.Errorf("the line %q has an unknown type", line)
		case len(increments) > 0 && seq != lastSeq+1:
			return nil, fmt.Errorf("incremental file %d follows file %d", seq, lastSeq)
		default:
			increments, lastSeq = append(increments, file), seq
		}
		seen[name] = true
	}
	switch {
	case len(seen) == 0:
		return nil, errors.New("it lists no files")
	case len(base) == 0 && lastSeq != len(increments):
		return nil, errors.New("it lists no base file, and its incremental files do not start at 1")
	}
	return append(base, increments...), nil
}
