package suggest

import "testing"

func TestComplete(t *testing.T) {
	target := Target{Host: "n1", Port: 6379, Password: true, TLS: true, Files: Files{Dir: "client"}}
	const login = " --askpass --tls-dir client`"
	for text, want := range map[string]string{
		"`troupe cluster remove n4`":                    "`troupe cluster remove n4 --host n1 --port 6379" + login,
		"`troupe cluster remove n4 --host n3 --port 1`": "`troupe cluster remove n4 --host n3 --port 1" + login,
		"`troupe cluster remove --help`":                "`troupe cluster remove --help`",
		"`troupe backup list /mnt/backups`":             "`troupe backup list /mnt/backups`",
	} {
		got := target.Complete(text)
		if got != want {
			t.Errorf("Complete(%s) = %s, want %s", text, got, want)
		}
		if again := target.Complete(got); again != got {
			t.Errorf("completing %s again changed it to %s", got, again)
		}
	}
}
