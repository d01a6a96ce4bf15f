//! Splits lines into words of lower-case letters. Implements sdk/wit/millrace.wit directly, without an SDK.

const std = @import("std");

const allocator = std.heap.wasm_allocator;

/// The header of a batch; the row index follows the rows.
const header_bytes = 16;
const timestamped = 1;

extern "millrace:app/host@0.4.0" fn emit(node: u32, port: u32, batch: [*]const u8, len: usize) void;

/// The return area of every function: a result whose `ok` case holds at most a list.
const Outcome = extern struct { is_error: u32 = 0, text: usize = 0, len: usize = 0, rest: [2]u32 = .{ 0, 0 } };

var outcome: Outcome = .{};

fn fail(message: []const u8) *const Outcome {
    outcome = .{ .is_error = 1, .text = @intFromPtr(message.ptr), .len = message.len };
    return &outcome;
}

fn done() *const Outcome {
    outcome = .{};
    return &outcome;
}

export fn cabi_realloc(old: ?[*]u8, old_len: usize, alignment: usize, len: usize) [*]u8 {
    _ = .{ old, old_len };
    // The allocator returns no valid address for zero bytes, but the caller needs one inside the memory.
    if (len == 0) return @ptrFromInt(alignment);
    // Eight bytes are enough: nothing here needs a stricter alignment than lists of 32-bit numbers.
    const memory = allocator.alignedAlloc(u8, .@"8", len) catch @trap();
    return memory.ptr;
}

/// A batch that is being written.
const Batch = struct {
    rows: std.ArrayList(u8) = .empty,
    ends: std.ArrayList(u32) = .empty,

    fn add(self: *Batch, timestamp: []const u8, word: []const u8) !void {
        try self.rows.appendSlice(allocator, timestamp);
        for (word) |letter| try self.rows.append(allocator, std.ascii.toLower(letter));
        try self.ends.append(allocator, @intCast(header_bytes + self.rows.items.len));
    }

    fn send(self: *Batch, node: u32, flags: u32) !void {
        const index: u32 = @intCast(header_bytes + self.rows.items.len);
        const count: u32 = @intCast(self.ends.items.len);
        const batch = try allocator.alloc(u8, index + 4 * count);
        defer allocator.free(batch);
        @memcpy(batch[0..4], "MRB1");
        for ([_]u32{ flags, count, index }, 1..) |number, at| std.mem.writeInt(u32, batch[4 * at ..][0..4], number, .little);
        @memcpy(batch[header_bytes..index], self.rows.items);
        @memcpy(batch[index..], std.mem.sliceAsBytes(self.ends.items));
        emit(node, 0, batch.ptr, batch.len);
        self.rows.clearRetainingCapacity();
        self.ends.clearRetainingCapacity();
    }
};

var output: Batch = .{};

/// The target size of a batch.
var batch_bytes: usize = 64 * 1024;

fn read(bytes: []const u8, at: usize) u32 {
    return std.mem.readInt(u32, bytes[at..][0..4], .little);
}

fn split(node: u32, batch: []const u8) !void {
    const flags = read(batch, 4);
    const index = read(batch, 12);
    const timestamp_bytes: usize = if (flags & timestamped != 0) 8 else 0;
    var start: usize = header_bytes;
    for (0..read(batch, 8)) |row| {
        const end = read(batch, index + 4 * row);
        const line = batch[start + timestamp_bytes .. end];
        const timestamp = batch[start..][0..timestamp_bytes];
        var at: usize = 0;
        while (at < line.len) {
            const from = at;
            while (at < line.len and std.ascii.isAlphabetic(line[at])) at += 1;
            if (at > from) try output.add(timestamp, line[from..at]) else at += 1;
        }
        if (output.rows.items.len >= batch_bytes) try output.send(node, flags);
        start = end;
    }
    if (output.ends.items.len > 0) try output.send(node, flags);
}

export fn @"millrace:app/operator@0.4.0#open"(_: usize, _: usize, _: usize, _: usize, _: u32, _: u32, _: u32, batch: u32, _: u32, _: u32) *const Outcome {
    batch_bytes = batch;
    return done();
}

export fn @"millrace:app/operator@0.4.0#process"(node: u32, _: u32, batch: [*]align(8) u8, len: usize) *const Outcome {
    defer allocator.free(batch[0..len]);
    split(node, batch[0..len]) catch return fail("there is no memory left");
    return done();
}

export fn @"millrace:app/operator@0.4.0#poll"(_: u32, _: usize, _: usize, _: usize, _: usize, _: u32) *const Outcome {
    return fail("this component has no sources");
}

export fn @"millrace:app/operator@0.4.0#timers"(_: u32, _: u32, _: i64, _: usize, _: usize) *const Outcome {
    return fail("this component has no timers");
}

export fn @"millrace:app/operator@0.4.0#turn"(_: u32, _: u32, _: i64) *const Outcome {
    return done();
}

export fn @"millrace:app/operator@0.4.0#watermark"(_: u32, _: i64) *const Outcome {
    return done();
}

export fn @"millrace:app/operator@0.4.0#pre-barrier"() *const Outcome {
    return done();
}

export fn @"millrace:app/operator@0.4.0#flush"() *const Outcome {
    return done();
}

export fn @"millrace:app/operator@0.4.0#finish"(_: u32) *const Outcome {
    return done();
}
