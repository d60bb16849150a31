package endpoints_test

import (
	"net/http"

	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v4"
)

// writeErrors makes echo write a handler's error while the transaction is still open.
func writeErrors(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		if err := next(c); err != nil {
			c.Error(err)
		}
		return nil
	}
}

// wrapGin sends the responses of later gin handlers through the middleware.
func wrapGin(middleware func(http.Handler) http.Handler) gin.HandlerFunc {
	engine := gin.New()
	return func(c *gin.Context) {
		writer, request := c.Writer, c.Request
		middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// Gin has no other constructor for its ResponseWriter.
			c.Writer, c.Request = gin.CreateTestContextOnly(w, engine).Writer, r
			if c.Next(); len(c.Errors) > 0 && c.Writer.Status() < 400 {
				c.Status(http.StatusInternalServerError)
			}
			c.Writer.WriteHeaderNow()
		})).ServeHTTP(writer, request)
		c.Writer, c.Request = writer, request
		c.Abort() // a replay must not reach the handler
	}
}
