package eventstore

import "testing"

// FuzzPolicySurvivesBeingStoredAgain matters because commands rewrite the policies of stored rows.
func FuzzPolicySurvivesBeingStoredAgain(f *testing.F) {
	for _, text := range []string{
		"", "strict attempts=5 delay=1s..15m0s", "unordered discarded attempts=-1 later=word",
		"onlyfor=stock replay=0190a6b2-7c3e-7000-8000-000000000001",
		"wire=plain,event-id,event-type,com.acme.Order+Placed delay=upgrade-the-relay",
		"schema=avro,shop.Made,orders%2Cvalue,recorded delay=upgrade-the-relay-for-codecs",
		"schema=protobuf,shop.Made, framing=none delay=upgrade-the-relay-for-framing",
		"attempts=99999999999", "delay=1s", "wire=,,,%",
	} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePolicy(text)
		if err != nil {
			return
		}
		if again, err := ParsePolicy(p.String()); err != nil || again != p {
			t.Errorf("%+v is stored as %q, and read as %+v with the error %v", p, p, again, err)
		}
	})
}
