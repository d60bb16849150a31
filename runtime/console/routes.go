package console

import "net/http"

// route is a page, or the target of a form.
type route struct {
	serve func(*request) error
	// reveals is set if the page shows personal data to a user who has asked for it. Every other
	// page masks that data. See request.isUnmasked.
	reveals bool
}

// storeRoutes returns the routes of one store, other than its lists.
func storeRoutes() map[string]route {
	return map[string]route{
		"GET ":         {serve: (*request).overview},
		"GET event":    {serve: (*request).detail, reveals: true},
		"GET key":      {serve: (*request).keyPage, reveals: true},
		"GET failures": {serve: (*request).failures, reveals: true},
		"GET pause":    {serve: (*request).pause},
		"POST pause":   {serve: (*request).pause},
		"GET audit":    {serve: (*request).auditLog, reveals: true},
		"GET confirm":  {serve: (*request).confirm, reveals: true},
		"POST confirm": {serve: (*request).submit},
		"GET progress": {serve: (*request).progress},
		"POST search":  {serve: (*request).search},
		"GET reveal":   {serve: (*request).revealForm},
		"POST reveal":  {serve: (*request).startReveal},
		"POST hide":    {serve: (*request).endReveal},
	}
}

// directoryRoutes are the pages that concern all stores.
var directoryRoutes = map[string]route{
	"GET ":       {serve: (*request).storesPage},
	"GET pause":  {serve: (*request).pause},
	"POST pause": {serve: (*request).pause},
}

// routeOf returns the route of a page, or the zero route if the console has no such page.
func (r *request) routeOf(method, page string) route {
	if isAsset(page) && method == http.MethodGet {
		return route{serve: (*request).asset}
	}
	if r.directory != nil {
		return directoryRoutes[method+" "+page]
	}
	if l := r.listNamed(page); l != nil && method == http.MethodGet && r.store != nil {
		return route{serve: func(r *request) error { return r.list(l) }, reveals: true}
	}
	return storeRoutes()[method+" "+page]
}
