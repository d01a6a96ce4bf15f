// Estimates the memory of a decoded state. The core limits its cache by the size of JSON, which says too little about
// small maps and omitted fields.

package millrace

import "unsafe"

const (
	// memoryPerJSONByte is how much memory a state may take for each byte that the core counts.
	memoryPerJSONByte = 6
	// countedOverheadBytes is what the core counts for each key besides its JSON.
	countedOverheadBytes = 48
	// Go allocates a header and at least this number of slots for a map with entries.
	mapHeaderBytes, mapSlotsMin = 48, 8
)

// uncountedBytes returns what the core has to add to the size of a key's and its state's JSON.
func (c *codec) uncountedBytes(p unsafe.Pointer, entryBytes, jsonBytes int) int {
	if p == nil {
		return 0
	}
	memoryBytes := entryBytes + c.footprint(p, 1, 0)
	return max(0, memoryBytes/memoryPerJSONByte-countedOverheadBytes-jsonBytes)
}

// footprint returns the size of consecutive values and of what they refer to. It leaves out the content of strings.
func (c *codec) footprint(first unsafe.Pointer, count, depth int) int {
	size := count * int(c.size)
	for at := 0; at < count && !c.isSelfContained; at++ {
		size += c.referredBytes(c.nth(first, at), depth+1)
	}
	return size
}

func (c *codec) referredBytes(p unsafe.Pointer, depth int) (size int) {
	if c.isSelfContained || c.isNil(p) || depth > codecDepthMax {
		return 0
	}

	switch c.form {
	case structForm:
		for at := range c.fields {
			size += c.fields[at].referredBytes(unsafe.Add(p, c.fields[at].offset), depth)
		}
	case arrayForm:
		size = c.element.footprint(p, c.length, depth) - int(c.size)
	case sliceForm:
		slice := (*sliceHeader)(p)
		size = c.element.footprint(slice.data, slice.length, depth)
	case pointerForm:
		size = c.element.footprint(*(*unsafe.Pointer)(p), 1, depth)
	case mapForm:
		size = c.mapBytes(p, depth)
	case anyForm:
		switch value := (*(*any)(p)).(type) {
		case []any:
			size = c.list.footprint(unsafe.Pointer(&value), 1, depth)
		case map[string]any:
			size = c.object.footprint(unsafe.Pointer(&value), 1, depth)
		}
	}
	return size
}

func (c *codec) mapBytes(p unsafe.Pointer, depth int) int {
	count := c.variable(p).Len()
	size := mapHeaderBytes + max(mapSlotsMin, count)*int(c.key.size+c.element.size)
	if c.element.isSelfContained {
		return size
	}

	table := c.takeTable()
	table.load(p)
	_, values := table.columns()
	for at := range count {
		size += c.element.referredBytes(c.element.nth(values, at), depth+1)
	}
	c.returnTable(table)
	return size
}
