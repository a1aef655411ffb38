package certcmd

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

// credential is a CA or the cluster secret.
type credential struct {
	name    string // as in --rotate
	file    string // the file that is handed out
	keyFile string // a CA's private key; "" for the cluster secret
}

var (
	nodeCA         = credential{"node-ca", cli.CAFile, "ca-key.pem"}
	clientCA       = credential{"client-ca", cli.ClientCAFile, "clients-ca-key.pem"}
	clusterSecret  = credential{"secret", nodeauth.FileName, ""}
	allCredentials = []credential{nodeCA, clientCA, clusterSecret}
)

// These prefixes of file names record the state of a rotation. The next credential exists after step 1, and the
// previous one after step 2. Both are accepted, but not used.
const (
	nextPrefix     = "next-"
	previousPrefix = "previous-"
)

// authority is the directory that holds a cluster's certificate authorities and its cluster secret.
type authority string

func (a authority) path(name string) string { return filepath.Join(string(a), name) }

// create generates all credentials, unless the output directory has certificates from an earlier authority.
func (a authority) create() error {
	if existing, _ := filepath.Glob(filepath.Join(filepath.Dir(string(a)), "*", cli.CAFile)); len(existing) > 0 {
		return fmt.Errorf("%s is missing; restore it, or use a different --out for a new cluster", a)
	}
	for _, c := range allCredentials {
		if err := a.generate(c, ""); err != nil {
			return err
		}
	}
	return nil
}

func (a authority) generate(c credential, prefix string) error {
	if c == clusterSecret {
		return writeSecret(string(a), prefix+c.file, []byte(nodeauth.Generate()+"\n"))
	}
	// The name is unique, because some TLS libraries try only the first trusted CA that has the issuer's name.
	pair, err := certs.NewAuthority(fmt.Sprintf("Troupe %s %.8s", c.name, rand.Text()))
	if err != nil {
		return err
	}
	if err := writeSecret(string(a), prefix+c.keyFile, pair.Key); err != nil {
		return err
	}
	return writeSecret(string(a), prefix+c.file, pair.Cert)
}

// accepted returns the contents of the file that is handed out: the credential in use, and the other one of a rotation.
func (a authority) accepted(c credential) (all []byte, err error) {
	for _, prefix := range []string{"", nextPrefix, previousPrefix} {
		text, err := os.ReadFile(a.path(prefix + c.file))
		if err == nil {
			all = fmt.Appendf(all, "%s\n", bytes.TrimSpace(text))
		} else if prefix == "" || !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return all, nil
}

// checkSecrets returns an error if a node uses a secret that the authority does not have. The operator has then changed
// one of the two files, and overwriting the node's could bring a revoked secret back.
func (a authority) checkSecrets(holders []holder) error {
	known, err := a.accepted(clusterSecret)
	if err != nil {
		return err
	}
	for _, h := range holders {
		name := filepath.Join(h.dir, nodeauth.FileName)
		text, _ := os.ReadFile(name) // A missing file is written again.
		if first, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte("\n")); !bytes.Contains(known, first) {
			return fmt.Errorf("%s differs from %s; copy the secret that the cluster uses over the other file, and "+
				"use --rotate secret to change it", name, a.path(nodeauth.FileName))
		}
	}
	return nil
}

// signer returns a CA with its private key.
func (a authority) signer(c credential) (pair certs.PEMPair, err error) {
	if pair.Cert, err = os.ReadFile(a.path(c.file)); err != nil {
		return pair, err
	}
	if ca := certs.Parse(pair.Cert); len(ca) > 0 && time.Now().After(ca[0].NotAfter) && a.lastStep(c) == 0 {
		return pair, fmt.Errorf("%s has expired; replace it with `%s`", a.path(c.file), a.rotateCommand(1, c.name))
	}
	pair.Key, err = os.ReadFile(a.path(c.keyFile))
	return pair, err
}

// issue writes a holder's directory, with a new key and certificate.
func (a authority) issue(h holder) error {
	ca, handedOut := clientCA, []credential{nodeCA}
	if h.node {
		ca, handedOut = nodeCA, allCredentials
	}
	signer, err := a.signer(ca)
	if err != nil {
		return err
	}
	pair, err := certs.NewCertificate(signer, h.names...)
	if err != nil {
		return err
	}
	for _, c := range handedOut {
		text, err := a.accepted(c)
		if err == nil {
			err = writeSecret(h.dir, c.file, text)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(writeSecret(h.dir, cli.KeyFile, pair.Key), writeSecret(h.dir, cli.CertFile, pair.Cert))
}

// lastStep returns the last completed step of a credential's rotation, or 0 if none is in progress.
func (a authority) lastStep(c credential) int {
	switch {
	case cli.PathExists(a.path(nextPrefix + c.file)):
		return 1
	case cli.PathExists(a.path(previousPrefix + c.file)):
		return 2
	}
	return 0
}

// namesAtStep returns the names of the credentials for which lastStep returns step.
func (a authority) namesAtStep(step int) (names []string) {
	for _, c := range allCredentials {
		if a.lastStep(c) == step {
			names = append(names, c.name)
		}
	}
	return names
}

// promote makes the next credential the current one. It can be repeated if it was interrupted.
func (a authority) promote(c credential) error {
	if !cli.PathExists(a.path(previousPrefix + c.file)) {
		text, err := os.ReadFile(a.path(c.file))
		if err == nil {
			err = writeSecret(string(a), previousPrefix+c.file, text)
		}
		if err != nil {
			return err
		}
	}
	if key := a.path(nextPrefix + c.keyFile); c.keyFile != "" && cli.PathExists(key) {
		if err := os.Rename(key, a.path(c.keyFile)); err != nil {
			return err
		}
	}
	return os.Rename(a.path(nextPrefix+c.file), a.path(c.file))
}

func (a authority) rotateCommand(step int, names ...string) string {
	return fmt.Sprintf("%s cert --out %s --rotate %s --step %d", terminal.Program(),
		terminal.Quote(filepath.Dir(string(a))), strings.Join(names, ","), step)
}

// printNextSteps prints the commands that continue the rotations in progress.
func (a authority) printNextSteps(w io.Writer) {
	for step := 1; step <= 2; step++ {
		if names := a.namesAtStep(step); len(names) > 0 {
			fmt.Fprintf(w, "Once all nodes and clients use these files, continue the rotation:\n  %s\n",
				a.rotateCommand(step+1, names...))
		}
	}
}

// rotation holds the values of --rotate and --step. The zero value rotates nothing.
type rotation struct {
	names []string
	step  int
}

// check returns an error unless the step is the next one, or repeats the last one.
func (r rotation) check(a authority) error {
	switch {
	case len(r.names) == 0 && r.step == 0:
		return nil
	case len(r.names) == 0 || r.step < 1 || r.step > 3:
		return errors.New("a rotation needs both --rotate and --step, which is 1, 2 or 3")
	case !cli.PathExists(string(a)):
		return fmt.Errorf("%s is missing; set --out to the directory of the first run", a)
	}
	for _, name := range r.names {
		if !slices.ContainsFunc(allCredentials, func(c credential) bool { return c.name == name }) {
			return fmt.Errorf("--rotate %s: expected node-ca, client-ca or secret", terminal.Quote(name))
		}
	}
	return r.checkOrder(a)
}

// checkOrder returns an error that gives the next step of every credential for which the step is out of order.
func (r rotation) checkOrder(a authority) error {
	var commands []string
	for last := range 3 {
		names := slices.DeleteFunc(slices.Clone(r.names), func(name string) bool {
			return !slices.Contains(a.namesAtStep(last), name)
		})
		if len(names) > 0 && r.step != last && r.step != last+1 {
			commands = append(commands, a.rotateCommand(last+1, names...))
		}
	}
	if len(commands) == 0 {
		return nil
	}
	return fmt.Errorf("--step %d is out of order; continue with `%s`. A node that has missed a step needs only the "+
		"current files", r.step, strings.Join(commands, "` and `"))
}

// apply carries out the step in the authority's directory.
func (r rotation) apply(a authority) (err error) {
	for _, c := range allCredentials {
		switch {
		case err != nil || !slices.Contains(r.names, c.name) || a.lastStep(c) == r.step:
		case r.step == 1:
			err = a.generate(c, nextPrefix)
		case r.step == 2:
			err = a.promote(c)
		default:
			err = os.Remove(a.path(previousPrefix + c.file))
		}
	}
	return err
}
