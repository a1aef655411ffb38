package health

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/node/stats"
)

func TestStandbyAlerts(t *testing.T) {
	const following, loading, stopped = stats.StandbyFollowing, stats.StandbyLoading, stats.StandbyStopped
	point := time.Unix(1, 0)
	for _, c := range []struct {
		standby     stats.Standby
		alert, text string
	}{
		{stats.Standby{Phase: loading}, "standby", "once it has loaded"},
		{stats.Standby{Phase: following, Point: point, LagSeconds: 2.5}, "standby", "standby of /b, 2 s behind."},
		{stats.Standby{Phase: following, Point: point, LagSeconds: 45, Behind: true}, "standby_behind",
			"is 45 s behind. Reads are stale, because it is not getting later points from /b. Check that the source"},
		{stats.Standby{Phase: following, Point: point, Behind: true, Problem: "denied"}, "standby_behind", ": denied"},
		{stats.Standby{Phase: loading, Behind: true, Problem: "denied"}, "standby_behind", "be promoted: denied."},
		{stats.Standby{Phase: stopped, Behind: true, Problem: "lost"}, "standby_behind", "the better copy: lost."},
	} {
		cluster := reporting(threeNodeStatus(2))
		c.standby.URL = "/b"
		for i := range cluster.Nodes { // A standby has its source's backup-url, but raises no alert about that.
			cluster.Nodes[i].Vitals.Standby = &c.standby
			cluster.Nodes[i].Vitals.Backup = &stats.Backup{URL: "/b", State: stats.BackupBehind}
		}
		found := Evaluate(cluster)
		if f := found[0]; len(found) != 1 || f.Name != c.alert || !strings.Contains(f.Summary+" "+f.Detail, c.text) {
			t.Errorf("%+v: %+v", c.standby, found)
		}
	}
}
