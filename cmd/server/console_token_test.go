package server_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// Knowing the password must not be enough to forge a token, because forged tokens do not count as failed logins.
func TestConsoleTokensDependOnTheClusterSecret(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	start := func(secretText string) (base string) {
		secret, err := nodeauth.Parse(secretText)
		if err != nil {
			t.Fatal(err)
		}
		cfg := bootstrapConfigs(t, 1)[0]
		cfg.Cluster.Secret, cfg.RequirePass, cfg.Console.Port = secret, "password", 9121
		node, err := server.Join(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(node.Stop)
		return "http://" + node.ConsoleAddr().String()
	}
	secret := nodeauth.Generate()
	var login struct{ Token string }
	_, text := fetch(t, "POST", start(secret)+"/login", `{"password":"password"}`)
	if err := json.Unmarshal([]byte(text), &login); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	for secret, want := range map[string]int{secret: http.StatusOK, nodeauth.Generate(): http.StatusUnauthorized} {
		code, _ := fetch(t, "POST", start(secret)+"/run", `{"line":"PING"}`, "Authorization", "Bearer "+login.Token)
		if code != want {
			t.Errorf("got status %d, want %d", code, want)
		}
	}
}
