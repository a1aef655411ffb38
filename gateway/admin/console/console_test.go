package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/command/acl"
)

// Size limits for the console's assets: the total compressed size in bytes, and the number of lines per file.
const (
	maxAssetBytes  = 150 << 10
	maxModuleLines = 500
)

func TestAssetsAreSmall(t *testing.T) {
	total := 0
	err := fs.WalkDir(files, "page", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasSuffix(path, ".txt") {
			return err
		}
		text, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}
		total += cmp.Or(len(gzippedAssets()[strings.TrimPrefix(path, "page")]), len(text))
		if n := bytes.Count(text, []byte("\n")); n > maxModuleLines && !strings.Contains(path, "/lib/") {
			t.Errorf("%s has %d lines", path, n)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the console's assets total %d bytes", total)
	if total > maxAssetBytes {
		t.Errorf("the limit is %d bytes", maxAssetBytes)
	}
}

func TestTokens(t *testing.T) {
	usersWithPassword := func(password string) *acl.Users {
		users, err := acl.Read(nil, acl.Stored{RequirePass: password})
		if err != nil {
			t.Fatal(err)
		}
		return users
	}
	users, now := usersWithPassword("secret"), time.Now().Unix()
	secret, err := nodeauth.Parse(nodeauth.Generate())
	if err != nil {
		t.Fatal(err)
	}
	issuer, forger := guard{secret: secret}, guard{}
	token := issuer.newToken(users, users.Default, now+3600)
	for name, c := range map[string]struct{ token, password string }{
		"valid":                             {token, "secret"},
		"expired":                           {issuer.newToken(users, users.Default, now-1), "secret"},
		"expiry in ten years":               {issuer.newToken(users, users.Default, now+10*365*24*3600), "secret"},
		"signed without the cluster secret": {forger.newToken(users, users.Default, now+3600), "secret"},
		"password changed":                  {token, "changed"},
		"tampered expiry":                   {"9" + token, "secret"},
		"no token":                          {"", "secret"},
		"unsigned":                          {token[:strings.LastIndex(token, ".")+1], "secret"},
	} {
		g := guard{clock: clock.System(), admission: admission.NewController(nil, clock.System()), secret: secret}
		r := httptest.NewRequest("GET", "/view", nil)
		var limits admission.Limits
		limits.Users = usersWithPassword(c.password)
		g.admission.SetLimits(&limits)
		r.Header.Set("Authorization", "Bearer "+c.token)
		if loggedIn := g.authenticate(r) != nil; loggedIn != (name == "valid") {
			t.Errorf("%s: logged in: %v", name, loggedIn)
		}
	}
}

// TestAlerts checks that a warning fires only after alertDelay, that a critical finding fires immediately, and that
// both are reported when they resolve.
func TestAlerts(t *testing.T) {
	got := make(chan alert, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var a alert
		if err := json.NewDecoder(r.Body).Decode(&a); err != nil {
			t.Error(err)
		}
		got <- a
	}))
	defer hook.Close()
	slow, down := health.Finding{Name: "high_latency", Level: health.Warn, Summary: "Slow."},
		health.Finding{Name: "down", Level: health.Critical, Summary: "Down."}
	downForAnotherReason := down
	downForAnotherReason.Reasons = []string{"no_replica"}
	var a alertState
	now := time.Now()
	for i, step := range []struct {
		found []health.Finding
		want  string
	}{
		{[]health.Finding{{Name: "healthy", Level: health.OK}}, ""},
		{[]health.Finding{slow}, ""},
		{[]health.Finding{down, slow}, "firing down"},
		{[]health.Finding{down, slow}, "firing high_latency"},
		{[]health.Finding{downForAnotherReason, slow}, "firing down"},
		{[]health.Finding{slow}, "resolved down"},
		{[]health.Finding{slow}, ""},
		{[]health.Finding{{Name: slow.Name, Level: health.Critical, Summary: "Worse."}}, "firing high_latency"},
		{nil, "resolved high_latency"},
	} {
		changes := a.update(step.found, now.Add(time.Duration(i)*alertDelay/2), true)
		notifyAlerts(changes, "shop", hook.URL, network.OS{}, slog.New(slog.DiscardHandler))
		if step.want == "" {
			if len(changes) > 0 {
				t.Fatalf("step %d: %+v", i, changes)
			}
			continue
		}
		if a := <-got; a.State+" "+a.Name != step.want || a.Cluster != "shop" || a.Summary == "" {
			t.Fatalf("step %d: got %+v, want %s", i, a, step.want)
		}
	}
}
