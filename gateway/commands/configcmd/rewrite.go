package configcmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/config/conf"
	"github.com/troupedb/troupe/gateway/session"
)

// configRewrite implements CONFIG REWRITE for this node's file. It blocks the event loop on disk I/O only when it runs
// inside a transaction.
func (h *handlers) configRewrite(s *session.Session, r *session.LocalCall) {
	path := h.settings.Value(config.ConfigFile)
	rewrite := func() error {
		return h.settings.Rewrite(func(changes []conf.Change) error {
			return h.rewriteFile(path, changes)
		})
	}
	respond := func(r *session.LocalCall, result any) {
		if err, failed := result.(error); failed {
			r.Out.Error(handler.ClientError(s.Server, fmt.Errorf("%s: %w", "Rewriting config file", err)))
			return
		}
		r.Out.OK()
	}
	switch {
	case path == "":
		r.Out.Error(errNoConfigFile)
	case r.Tx != nil:
		respond(r, rewrite())
		// The event loop must not wait for the catalog. After a failure, the status reports any disagreement.
		go func() { _ = h.announceFile(s.Server) }()
	default:
		r.Async(s, func(done func(any)) {
			go func() {
				err := rewrite()
				if err == nil {
					err = h.announceFile(s.Server)
				}
				done(err)
			}()
		}, respond)
	}
}

// announceFile tells the cluster which settings the rewritten file names, so that they outlast TROUPE UNSET.
func (h *handlers) announceFile(srv *session.Server) error {
	cluster := srv.Membership.Cluster()
	if cluster == nil { // A node that is still joining announces the file at its next rewrite or start.
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), handler.CatalogTimeout)
	defer cancel()
	if err := cluster.Configure(ctx, h.settings.Named()); err != nil {
		return fmt.Errorf("the file was written, but the cluster does not know its new values: %w", err)
	}
	return nil
}

func (h *handlers) rewriteFile(path string, changes []conf.Change) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	// Secrets that were read from separate files are not written to the configuration file.
	secrets := strings.Fields(h.settings.Value(config.SecretsInFiles))
	changes = slices.DeleteFunc(changes, func(c conf.Change) bool { return slices.Contains(secrets, c.Name) })
	users, draft := h.users.Draft()
	// As in Redis, requirepass keeps its value when ACL SETUSER changes the passwords. An outdated value must not
	// replace the password in the file.
	if users.Superseded && !users.Default.NoPass() && !users.Default.HasPassword(users.RequirePass) {
		changes = slices.DeleteFunc(changes, func(c conf.Change) bool { return c.Name == "requirepass" })
	}
	// Without an aclfile, the users are written as "user" directives. At epoch 0 no user has been defined.
	if users.Epoch > 0 && h.settings.Value("aclfile") == "" {
		if err := draft.Load(path, users.File()); err != nil {
			return fmt.Errorf("the saved users would not be loadable: %w", err)
		}
		c := conf.Change{Name: "user"}
		for _, u := range users.All() {
			c.Lines = append(c.Lines, strings.Split(u.Line(), " ")[1:])
		}
		changes = append(changes, c)
	}
	text, err := conf.Rewrite(path, changes)
	if err != nil {
		return err
	}
	return conf.ReplaceFile(path, text, info.Mode().Perm())
}
