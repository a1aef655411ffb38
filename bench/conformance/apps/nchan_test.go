package apps

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
)

// These are the paths in Debian's packages.
const (
	nginxPath   = "/usr/sbin/nginx"
	nchanModule = "/usr/lib/nginx/modules/ngx_nchan_module.so"
)

// nginxConf takes the module, the server's port and nginx's own port.
const nginxConf = `load_module %s;
daemon off;
pid nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
  upstream store { nchan_redis_server 127.0.0.1:%s; }
  server {
    listen 127.0.0.1:%d;
    location / {
      nchan_pubsub;
      nchan_channel_id $arg_channel;
      nchan_redis_pass store;
    }
  }
}
`

// TestNchan publishes through one nginx and long-polls through another. Nchan connects to every replica that INFO
// lists, and does not work if one of them is a master.
func TestNchan(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	if _, err := os.Stat(nchanModule); err != nil {
		if os.Getenv("TROUPE_REQUIRE_CLIENTS") == "1" {
			t.Fatalf("TROUPE_REQUIRE_CLIENTS=1, but Nchan is missing: %v", err)
		}
		t.Skip("nginx with Nchan is missing")
	}
	const channels, messages = 30, 30
	port := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	publisher, subscriber := startNginx(ctx, t, port), startNginx(ctx, t, port)
	for channel := range channels {
		query, position := fmt.Sprint("?channel=", channel), http.Header{}
		for i := range messages {
			want, published := fmt.Sprint(channel, ":", i), make(chan error, 1)
			go func() {
				_, _, err := request(ctx, http.MethodPost, publisher+query, want, http.Header{})
				published <- err
			}()
			got, header, err := request(ctx, http.MethodGet, subscriber+query, "", position)
			if publishErr := <-published; err != nil || publishErr != nil || got != want {
				t.Fatalf("published %q (%v), and received %q (%v)", want, publishErr, got, err)
			}
			position = http.Header{"If-Modified-Since": header["Last-Modified"], "If-None-Match": header["Etag"]}
		}
	}
}

// startNginx starts an nginx that stores its channels in the server on serverPort, and returns its URL once it can
// publish.
func startNginx(ctx context.Context, t *testing.T, serverPort string) (url string) {
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	dir, conf := t.TempDir(), fmt.Appendf(nil, nginxConf, nchanModule, serverPort, ports[0])
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), conf, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), nginxPath, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // SIGKILL would leave the worker running.
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	url = fmt.Sprintf("http://127.0.0.1:%d/", ports[0])
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if _, _, err = request(ctx, http.MethodPost, url+"?channel=ready", "x", http.Header{}); err == nil {
			return url
		}
	}
	t.Fatalf("nginx cannot publish: %v", err)
	return ""
}

// request returns the body and the header of a successful response.
func request(ctx context.Context, method, url, body string, header http.Header) (string, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", nil, err
	}
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return string(text), resp.Header, err
}
