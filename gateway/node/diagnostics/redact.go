package diagnostics

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

var (
	// numericInfo matches the value of an INFO field that has only numbers, such as "1.50M" or "calls=3,usec=10".
	numericInfo = regexp.MustCompile(`^(([\w.]+=)?-?[\d.]+[BKMGTP%]?(,|$))*$`)
	// shownInfo matches the names of the other INFO fields that are shown.
	shownInfo = regexp.MustCompile(`^(redis_mode|\w+_version|os|run_id|executable|config_file|process_supervised|` +
		`listener\d+|maxmemory_policy|mem_allocator|\w+_status|role|slave\d+|master_host|master_failover_state|` +
		`master_replid2?|module|troupe_cluster_id|troupe_backup_state|troupe_standby_phase)$`)
)

// knownErrorCodes lists the error codes whose counts are shown. Any other code comes from a script, and may be data.
var knownErrorCodes = strings.Fields(`ASK BUSY BUSYGROUP BUSYKEY CLUSTERDOWN CROSSSLOT DENIED ERR EXECABORT INVALIDOBJ
	IOERR LOADING MASTERDOWN MISCONF MOVED NOAUTH NOGROUP NOPERM NOPROTO NOQUORUM NOREPLICAS NOSCRIPT NOTBUSY OOM
	READONLY TRYAGAIN UNBLOCKED UNKILLABLE UNKNOWN WRONGPASS WRONGTYPE`)

// redactInfo removes or hides the INFO fields that may not be shown, and returns fields.
func redactInfo(fields map[string]string) map[string]string {
	for name, value := range fields {
		if strings.HasPrefix(name, "troupe_index") { // The value begins with the name of an index.
			_, value, _ = strings.Cut(value, ",")
			fields[name] = value
		}
		if code, ok := strings.CutPrefix(name, "errorstat_"); ok && !slices.Contains(knownErrorCodes, code) {
			delete(fields, name)
		} else if !numericInfo.MatchString(value) && !shownInfo.MatchString(name) {
			fields[name] = stats.HiddenValue
		}
	}
	return fields
}

// shownFields lists the text fields of the cluster's status and of the nodes' statistics that are shown, by type.
var shownFields = map[reflect.Type][]string{
	reflect.TypeFor[control.ClusterStatus]():   {"ID", "Name"},
	reflect.TypeFor[control.NodeStatus]():      {"ID", "Name", "Zone", "State", "Host", "Stall"},
	reflect.TypeFor[control.MissingStatus]():   {"Nodes", "Rejection", "Refusal", "WithoutCatalog"},
	reflect.TypeFor[control.Survivor]():        {"Name", "Host"},
	reflect.TypeFor[control.WaitStatus]():      {"Node", "Reason", "For", "Advice"},
	reflect.TypeFor[control.LossStatus]():      {"Kind", "Node"},
	reflect.TypeFor[control.FailoverStatus]():  {"FromName", "ToName"},
	reflect.TypeFor[control.MoveStatus]():      {"Reason", "Phase"},
	reflect.TypeFor[control.PlacementStatus](): {"Reason"},
	reflect.TypeFor[control.PlannedMove]():     {"Reason"},
	reflect.TypeFor[control.SplitStatus]():     {"FromName", "ToName", "Reason", "AbortCause"},
	reflect.TypeFor[audit.DataEvent]():         {"Label", "Text"},
	reflect.TypeFor[stats.NodeReport]():        {"Version"},
	reflect.TypeFor[stats.Vitals]():            {"AlertSilence"},
	reflect.TypeFor[stats.Connectivity]():      {"Rejections", "SecondCluster"},
	reflect.TypeFor[stats.Credentials]():       {"CertFile", "NodeCAs", "ClientCAs"},
	reflect.TypeFor[stats.MemoryVitals]():      {"Policy"},
	reflect.TypeFor[stats.SnapshotFile]():      {"Path", "Slots"},
	reflect.TypeFor[stats.Setting]():           {"Name"},
	reflect.TypeFor[stats.Job]():               {"Name", "Reason", "Unit"},
	reflect.TypeFor[stats.Backup]():            {"State"},
	reflect.TypeFor[stats.Standby]():           {"Phase", "Progress"},
}

// messageFields names the other fields that hold a message, whose fixed phrases are shown.
var messageFields = []string{"Cause", "Problem", "Problems", "Reason", "UsersDifference"}

// RedactStatus hides, in place, all text in a cluster's status and its nodes' reports that shownFields does not list.
// st may be nil.
func RedactStatus(st *control.ClusterStatus, reports []stats.NodeReport) {
	hideText(reflect.ValueOf(st), false)
	hideText(reflect.ValueOf(reports), false)
}

// hideText hides the text that can be reached from v through exported fields, which are those that JSON encodes.
// isMessage is set if v belongs to one of the messageFields.
func hideText(v reflect.Value, isMessage bool) {
	switch v.Kind() {
	case reflect.String:
		if isMessage {
			v.SetString(stats.RedactMessage(v.String()))
		} else if v.Len() > 0 {
			v.SetString(stats.HiddenValue)
		}
	case reflect.Pointer:
		hideText(v.Elem(), isMessage)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && !slices.Contains(shownFields[v.Type()], field.Name) {
				hideText(value, slices.Contains(messageFields, field.Name))
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetZero()
		}
		for i := range v.Len() {
			hideText(v.Index(i), isMessage)
		}
	case reflect.Map:
		if v.Type() != reflect.TypeFor[map[int]int64]() {
			v.SetZero()
		}
	case reflect.Interface:
		v.SetZero()
	}
}
