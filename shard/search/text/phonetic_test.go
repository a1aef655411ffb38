package text

import (
	"strings"
	"testing"
)

// recordedCodes has a word for each rule, with the code that FT.EXPLAIN shows for it in RediSearch 8.0.2.
const recordedCodes = `
aabye:AP aaium:AM aalge:ALJ aalst:ALST aaron:ARN abaca:APK abaft:APFT abamp:APMP abash:APX abdel:APTL
above:APF abuja:APJ abuzz:APS accho:AKS acerb:ASRP achaea:AK addax:ATKS adzhar:ATJR again:AKN agnes:AKNS
ahead:AHT aiken:AKN aisle:AL aleph:ALF alger:ALKR align:ALN alois:AL aqaba:AKP architect:ARKT ascot:ASKT
athar:A0R badge:PJ bargy:PRJ basjoo:PS batch:PX beach:PK beaux:P belch:PLX bight:PT brier:PR burgh:PRK
caccia:KX caesar:SSR cagney:KKN chian:KN chisholm:XSLM chord:KRT cough:KF cowry:KR crumb:KRM dacha:TK
doggie:TJ eager:AKR edgar:ATKR fuchs:FKS gelid:KLT ghillie:JL gnarl:NRL horowitz:HRTS ianfu:ANF
ijssel:ASL jose:HS josef:JSF knack:NK leger:LJR maier:MR mcciver:MKSF mccoy:MK mchczgn:MKSK oaken:AKN
orchid:ARKT picchu:PK pneumatic:NMTK psalm:SLM schema:SKM schlegeli:XLKL schmegegge:XMKK schnorchel:XNRK
schottiana:XTN schwa:X schwiczv:XKSF stomacher:STMK succeed:SKST sugar:XKR thome:TM tiago:XK ubykh:APK
waals:ALS wagner:AKNR wiczanch:ATSN wrack:RK xanax:SNKS yacca:AK
2015:`

func TestPhoneticCode(t *testing.T) {
	for example := range strings.FieldsSeq(recordedCodes) {
		word, want, _ := strings.Cut(example, ":")
		if got := PhoneticCode(word); got != want {
			t.Errorf("%s: got %q, want %q", word, got, want)
		}
	}
}
