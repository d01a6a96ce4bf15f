// Package plain has the job's functions, and the job as a plain loop over ordered orders.
package plain

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	windowMs  = 60_000
	recentMax = 3
)

var skuPattern = regexp.MustCompile(`^([A-Z]+)-(\d+)(?:-([A-Z]+))?$`)

type Address struct {
	City    string `json:"city"`
	Country string `json:"country"`
}

type Customer struct {
	ID      string  `json:"id"`
	Email   string  `json:"email"`
	Address Address `json:"address"`
}

type Item struct {
	SKU      string `json:"sku"`
	Cents    int64  `json:"cents"`
	Quantity *int64 `json:"quantity,omitempty"`
	Note     string `json:"note,omitempty"`
}

type Order struct {
	ID       string    `json:"id"`
	Placed   time.Time `json:"placed"`
	Status   string    `json:"status"`
	Customer Customer  `json:"customer"`
	Tags     []string  `json:"tags"`
	Items    []Item    `json:"items"`
	Coupon   string    `json:"coupon,omitempty"`
}

type Line struct {
	Customer string
	Category string
	Group    string
	Cents    int64
}

type Profile struct {
	Lines  int
	Spent  int64
	Recent []string
}

type Sale struct {
	Group  string
	Cents  int64
	Repeat bool
	Spent  int64
}

type Totals struct {
	Lines   int   `json:"lines"`
	Cents   int64 `json:"cents"`
	Repeats int   `json:"repeats"`
	Most    int64 `json:"most"`
}

type Row struct {
	Group string `json:"group"`
	Start int64  `json:"start"`
	Totals
}

func LinesOf(order Order) (lines []Line) {
	customer := order.Customer
	domain := strings.ToLower(strings.Split(customer.Email, "@")[1])
	percent := int64(100)
	if order.Coupon != "" {
		percent = 90
	}

	for _, item := range order.Items {
		sku := skuPattern.FindStringSubmatch(item.SKU)
		if sku == nil {
			continue
		}
		quantity := int64(1)
		if item.Quantity != nil {
			quantity = *item.Quantity
		}
		category := strings.ToLower(sku[1])
		group := customer.Address.Country + "/" + domain + "/" + category
		lines = append(lines, Line{customer.ID, category, group, item.Cents * quantity * percent / 100})
	}
	return lines
}

// SaleOf adds a line to its customer's profile.
func SaleOf(profile *Profile, line Line) Sale {
	isRepeat := slices.Contains(profile.Recent, line.Category)
	profile.Lines++
	profile.Spent += line.Cents
	profile.Recent = append(profile.Recent, line.Category)
	if len(profile.Recent) > recentMax {
		profile.Recent = profile.Recent[1:]
	}
	return Sale{line.Group, line.Cents, isRepeat, profile.Spent}
}

func Add(totals Totals, sale Sale) Totals {
	totals.Lines++
	totals.Cents += sale.Cents
	if sale.Repeat {
		totals.Repeats++
	}
	totals.Most = max(totals.Most, sale.Spent)
	return totals
}

// Loop returns a function that takes an order, and returns the rows of the window that it ends.
func Loop() func(Order) []Row {
	profiles := map[string]*Profile{}
	open := map[string]Totals{}
	var start int64

	return func(order Order) (ended []Row) {
		if placedMs := order.Placed.UnixMilli(); placedMs >= start+windowMs {
			for group, totals := range open {
				ended = append(ended, Row{group, start, totals})
			}
			clear(open)
			start = placedMs / windowMs * windowMs
		}
		if order.Status == "cancelled" {
			return ended
		}

		for _, line := range LinesOf(order) {
			profile := profiles[line.Customer]
			if profile == nil {
				profile = &Profile{}
				profiles[line.Customer] = profile
			}
			sale := SaleOf(profile, line)
			open[sale.Group] = Add(open[sale.Group], sale)
		}
		return ended
	}
}
