package millrace.wasm;

import java.nio.Buffer;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.DoubleBuffer;
import java.nio.FloatBuffer;
import java.nio.IntBuffer;
import java.nio.LongBuffer;
import java.nio.ShortBuffer;
import java.util.function.IntUnaryOperator;

/** Makes the buffers of java.nio hash and print as the JDK's. */
public final class Buffers {
    private Buffers() {}

    private static int hash(Buffer buffer, IntUnaryOperator element) {
        int hash = 1;
        for (int at = buffer.limit() - 1; at >= buffer.position(); at--) {
            hash = 31 * hash + element.applyAsInt(at);
        }
        return hash;
    }

    private static String text(String kind, Buffer buffer) {
        return "java.nio.Heap"
                + kind
                + (buffer.isReadOnly() ? "BufferR" : "Buffer")
                + ("[pos=" + buffer.position())
                + (" lim=" + buffer.limit())
                + (" cap=" + buffer.capacity() + "]");
    }

    @Replaces("java.nio.ByteBuffer")
    public static int hashCode(ByteBuffer buffer) {
        return hash(buffer, buffer::get);
    }

    @Replaces("java.nio.ByteBuffer")
    public static String toString(ByteBuffer buffer) {
        return text("Byte", buffer);
    }

    @Replaces("java.nio.CharBuffer")
    public static int hashCode(CharBuffer buffer) {
        return hash(buffer, buffer::get);
    }

    @Replaces("java.nio.ShortBuffer")
    public static int hashCode(ShortBuffer buffer) {
        return hash(buffer, buffer::get);
    }

    @Replaces("java.nio.ShortBuffer")
    public static String toString(ShortBuffer buffer) {
        return text("Short", buffer);
    }

    @Replaces("java.nio.IntBuffer")
    public static int hashCode(IntBuffer buffer) {
        return hash(buffer, buffer::get);
    }

    @Replaces("java.nio.IntBuffer")
    public static String toString(IntBuffer buffer) {
        return text("Int", buffer);
    }

    @Replaces("java.nio.LongBuffer")
    public static int hashCode(LongBuffer buffer) {
        return hash(buffer, at -> (int) buffer.get(at));
    }

    @Replaces("java.nio.LongBuffer")
    public static String toString(LongBuffer buffer) {
        return text("Long", buffer);
    }

    @Replaces("java.nio.FloatBuffer")
    public static int hashCode(FloatBuffer buffer) {
        return hash(buffer, at -> (int) buffer.get(at));
    }

    @Replaces("java.nio.FloatBuffer")
    public static String toString(FloatBuffer buffer) {
        return text("Float", buffer);
    }

    @Replaces("java.nio.DoubleBuffer")
    public static int hashCode(DoubleBuffer buffer) {
        return hash(buffer, at -> (int) buffer.get(at));
    }

    @Replaces("java.nio.DoubleBuffer")
    public static String toString(DoubleBuffer buffer) {
        return text("Double", buffer);
    }
}
