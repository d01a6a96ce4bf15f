package millrace.compiler;

import org.teavm.asm.Label;
import org.teavm.asm.Opcodes;
import org.teavm.asm.Type;
import org.teavm.asm.tree.AbstractInsnNode;
import org.teavm.asm.tree.ClassNode;
import org.teavm.asm.tree.FieldInsnNode;
import org.teavm.asm.tree.FieldNode;
import org.teavm.asm.tree.InsnNode;
import org.teavm.asm.tree.MethodInsnNode;
import org.teavm.asm.tree.MethodNode;

import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.function.Function;

/**
 * Replaces the JDK's calls of a VarHandle by plain accesses, which suffice for one thread. A
 * handle's constant is named after its field. Any other call stays, and so throws.
 */
final class Handles {
    private static final String HANDLE = "java/lang/invoke/VarHandle";

    private final ClassNode type;
    private final Function<String, ClassNode> classes;

    Handles(ClassNode type, Function<String, ClassNode> classes) {
        this.type = type;
        this.classes = classes;
    }

    void replace() {
        for (MethodNode method : List.copyOf(type.methods)) {
            Deque<FieldInsnNode> handles = new ArrayDeque<>();
            for (AbstractInsnNode instruction : method.instructions.toArray()) {
                if (instruction instanceof FieldInsnNode field
                        && field.getOpcode() == Opcodes.GETSTATIC
                        && field.desc.equals("L" + HANDLE + ";")) {
                    handles.push(field);
                } else if (instruction instanceof MethodInsnNode call) {
                    if (call.owner.equals("java/lang/invoke/MethodHandles")
                            && method.name.equals("<clinit>")) {
                        endBefore(method, call);
                        break;
                    } else if (call.owner.equals(HANDLE) && call.name.endsWith("Fence")) {
                        method.instructions.remove(call);
                    } else if (call.owner.equals(HANDLE) && !handles.isEmpty()) {
                        replace(method, handles.pop(), call);
                    }
                }
            }
        }
    }

    /** A class looks up its handles last. */
    private void endBefore(MethodNode initialiser, AbstractInsnNode first) {
        initialiser.tryCatchBlocks.clear();
        initialiser.instructions.insertBefore(first, new InsnNode(Opcodes.RETURN));
        for (AbstractInsnNode at = first; at != null; at = at.getNext()) {
            if (at instanceof FieldInsnNode field
                    && field.getOpcode() == Opcodes.PUTSTATIC
                    && !field.desc.startsWith("Ljava/lang/invoke/")) {
                throw new IllegalStateException(
                        "cannot initialise the JDK's " + type.name + ". " + Problems.aboutJdk());
            }
        }
    }

    private void replace(MethodNode method, FieldInsnNode handle, MethodInsnNode call) {
        Type[] given = Type.getArgumentTypes(call.desc);
        boolean isArray = given[0].getSort() == Type.ARRAY;
        FieldNode field = isArray ? null : field(given[0], handle.name);
        String operation =
                call.name.replaceAll("^weak|(Volatile|Acquire|Release|Opaque|Plain)$", "");
        if ((!isArray && field == null) || operation.contains("Bitwise")) {
            return;
        }
        Type value = isArray ? given[0].getElementType() : Type.getType(field.desc);
        Type[] taken = given.clone();
        Arrays.fill(taken, isArray ? 2 : 1, taken.length, value);
        Type result = Type.getReturnType(call.desc);
        MethodNode access =
                new MethodNode(
                        Opcodes.ACC_STATIC,
                        "access" + type.methods.size(),
                        Type.getMethodDescriptor(result, taken),
                        null,
                        null);
        new Access(access, given[0], field, value).write(operation, result);
        type.methods.add(access);
        method.instructions.remove(handle);
        method.instructions.set(
                call,
                new MethodInsnNode(Opcodes.INVOKESTATIC, type.name, access.name, access.desc));
    }

    private FieldNode field(Type owner, String handle) {
        return classes.apply(owner.getClassName()).fields.stream()
                .filter(field -> (field.access & Opcodes.ACC_STATIC) == 0)
                .filter(field -> field.name.equalsIgnoreCase(handle.replace("_", "")))
                .findFirst()
                .orElse(null);
    }

    /** A method that takes an object, or an array and an index, and then up to two values. */
    private record Access(MethodNode code, Type owner, FieldNode field, Type value) {
        void write(String operation, Type result) {
            int first = field == null ? 2 : 1;
            int second = first + value.getSize();
            int old = second + value.getSize();
            code.maxLocals = old + value.getSize();
            code.maxStack = 8;
            place();
            move(Opcodes.GETFIELD, Opcodes.IALOAD);
            code.visitVarInsn(value.getOpcode(Opcodes.ISTORE), old);
            boolean compares = operation.contains("ompareAnd");
            boolean tellsSuccess = operation.endsWith("ompareAndSet");
            Label unchanged = new Label();
            if (compares) {
                load(old);
                load(first);
                jumpIfUnequal(unchanged);
            }
            if (!operation.equals("get")) {
                place();
                load(compares ? second : first);
                if (operation.equals("getAndAdd")) {
                    load(old);
                    code.visitInsn(value.getOpcode(Opcodes.IADD));
                }
                move(Opcodes.PUTFIELD, Opcodes.IASTORE);
            }
            leave(result, tellsSuccess ? Opcodes.ICONST_1 : Opcodes.NOP, old);
            code.visitLabel(unchanged);
            leave(result, tellsSuccess ? Opcodes.ICONST_0 : Opcodes.NOP, old);
        }

        private void place() {
            code.visitVarInsn(Opcodes.ALOAD, 0);
            if (field == null) {
                code.visitVarInsn(Opcodes.ILOAD, 1);
            }
        }

        private void move(int ofField, int ofArray) {
            if (field == null) {
                code.visitInsn(value.getOpcode(ofArray));
            } else {
                code.visitFieldInsn(ofField, owner.getInternalName(), field.name, field.desc);
            }
        }

        private void load(int variable) {
            code.visitVarInsn(value.getOpcode(Opcodes.ILOAD), variable);
        }

        private void jumpIfUnequal(Label target) {
            if (value.getSort() == Type.LONG) {
                code.visitInsn(Opcodes.LCMP);
                code.visitJumpInsn(Opcodes.IFNE, target);
            } else {
                code.visitJumpInsn(
                        value.getSort() >= Type.ARRAY ? Opcodes.IF_ACMPNE : Opcodes.IF_ICMPNE,
                        target);
            }
        }

        /** Returns the constant, or without one the old value. */
        private void leave(Type result, int constant, int old) {
            if (constant != Opcodes.NOP) {
                code.visitInsn(constant);
            } else if (result.getSort() != Type.VOID) {
                load(old);
                if (result.getSort() >= Type.ARRAY) {
                    code.visitTypeInsn(Opcodes.CHECKCAST, result.getInternalName());
                }
            }
            code.visitInsn(result.getOpcode(Opcodes.IRETURN));
        }
    }
}
