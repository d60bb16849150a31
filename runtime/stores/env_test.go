package stores_test

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestFromEnvRefusesMisreadListsWithoutQuotingThem(t *testing.T) {
	const separate, useURL = "spaces or line breaks", "use a URL"
	for text, want := range map[string]string{
		"eu=postgres://u:p@db1/shop,us=postgres://u:secret@db2/shop":     separate,
		"eu=postgres://db1/shop?a=b;us:s=postgresql://u:secret@db2/shop": separate,
		"eu=postgres://db1/shop,postgres://u:secret@db2/shop":            separate,
		"eu=postgres://u:secret@db1/shop, us=postgres://db2/shop":        separate,
		"eu=postgres://u:secret@db1/shop,us=retired":                     separate,
		"eu=retired,us=u:secret@tcp(db2)/shop":                           separate,
		"eu=u:p@tcp(db1:3306)/shop,us=u:secret@tcp(db2:3306)/shop":       separate,
		"eu=u:p@/eu?parseTime=true;us=u:secret@/us":                      separate,
		"eu=file:eu?_txlock=immediate,us=file:secret":                    separate,
		"eu=/data/eu,us=/data/secret":                                    separate,
		"eu=eu.db;us=secret.db":                                          separate,
		"eu=host=db1 dbname=shop password=secret":                        useURL,
		"eu=host=db1 password=secret==":                                  useURL,
		`eu="host=db1 user=secret"`:                                      useURL,
	} {
		t.Setenv("OUTBOXGEN_STORES", text)
		all, err := stores.FromEnv(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v and %v, want an error with %q", text, all, err, want)
		}
	}
}

func TestFromEnvKeepsPunctuationWithinAURL(t *testing.T) {
	for _, url := range []string{
		"postgres://u:p@db1:5432,db2:5432/shop?target_session_attrs=read-write",
		"postgres:///shop?host=/run/a,/run/b&port=1,2&search_path=a,b&sslmode=disable",
		"postgres://u:a,b=c;d=e@db1/shop?options=-c%20a=b,c=d",
		"u:a,b=c@tcp(db1)/shop?charset=utf8mb4,utf8&connectionAttributes=a:b,c:d",
		"file:a,b.db?_pragma=busy_timeout(1)&_txlock=immediate",
		"service=shop",
	} {
		t.Setenv("OUTBOXGEN_STORES", "a="+url+" b="+url+" c=retired")
		all, err := stores.FromEnv(t.Context())
		if err != nil || len(all) != 3 || all[1].URL != url {
			t.Errorf("%s: got %v and %v, want three stores", url, all, err)
		}
	}
}
