package millrace.compiler;

import millrace.wasm.Arithmetic;
import millrace.wasm.Buffers;
import millrace.wasm.Builders;
import millrace.wasm.Bundles;
import millrace.wasm.Cases;
import millrace.wasm.Charsets;
import millrace.wasm.CompiledShape;
import millrace.wasm.Currencies;
import millrace.wasm.DateLocales;
import millrace.wasm.HashTables;
import millrace.wasm.Internals;
import millrace.wasm.IsoTimes;
import millrace.wasm.Lines;
import millrace.wasm.Locks;
import millrace.wasm.Logarithm;
import millrace.wasm.Logs;
import millrace.wasm.Normalization;
import millrace.wasm.NumberLocales;
import millrace.wasm.Randomness;
import millrace.wasm.Replaces;
import millrace.wasm.Resources;
import millrace.wasm.Slf4jLogger;
import millrace.wasm.Strings;
import millrace.wasm.Texts;
import millrace.wasm.Uris;
import millrace.wasm.Utf8;
import millrace.wasm.Uuids;
import millrace.wasm.Variables;
import millrace.wasm.Wasi;
import millrace.wasm.Zones;

import org.teavm.model.AccessLevel;
import org.teavm.model.ClassHierarchy;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.ElementModifier;
import org.teavm.model.MethodHolder;
import org.teavm.model.ValueType;
import org.teavm.model.emit.ProgramEmitter;
import org.teavm.model.emit.ValueEmitter;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Makes methods call the SDK's that have {@link Replaces}. */
final class Replacements implements ClassHolderTransformer {
    private static final List<Class<?>> REPLACEMENTS =
            List.of(
                    Arithmetic.class,
                    CompiledShape.class,
                    Builders.class,
                    Buffers.class,
                    Bundles.Lookup.class,
                    HashTables.class,
                    IsoTimes.OfInstant.class,
                    IsoTimes.OfLocalDateTime.class,
                    IsoTimes.OfOffsetDateTime.class,
                    Locks.class,
                    Logarithm.class,
                    Logs.class,
                    Resources.class,
                    Slf4jLogger.class,
                    Cases.class,
                    Charsets.class,
                    Currencies.class,
                    DateLocales.class,
                    Lines.class,
                    Normalization.class,
                    NumberLocales.class,
                    Strings.class,
                    Texts.class,
                    Uris.class,
                    Internals.class,
                    Utf8.class,
                    Zones.class,
                    Randomness.class,
                    Uuids.class,
                    Variables.class,
                    Wasi.class);

    private final Map<String, List<Method>> replacements =
            REPLACEMENTS.stream()
                    .flatMap(type -> Arrays.stream(type.getMethods()))
                    .filter(method -> method.isAnnotationPresent(Replaces.class))
                    .collect(
                            Collectors.groupingBy(
                                    method -> method.getAnnotation(Replaces.class).value()));

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        for (Method replacement : replacements.getOrDefault(type.getName(), List.of())) {
            if (replacement.getAnnotation(Replaces.class).isMissing()) {
                declare(type, replacement);
            }
            replace(type, replacement, context.getHierarchy());
        }
    }

    private static void declare(ClassHolder type, Method replacement) {
        List<ValueType> signature = new ArrayList<>();
        for (Class<?> parameter : replacement.getParameterTypes()) {
            signature.add(ValueType.parse(parameter));
        }
        boolean isStatic = !signature.get(0).isObject(type.getName());
        if (!isStatic) {
            signature.remove(0);
        }
        signature.add(ValueType.parse(replacement.getReturnType()));
        MethodHolder method =
                new MethodHolder(replacement.getName(), signature.toArray(ValueType[]::new));
        method.setLevel(AccessLevel.PUBLIC);
        if (isStatic) {
            method.getModifiers().add(ElementModifier.STATIC);
        }
        type.addMethod(method);
    }

    private static void replace(ClassHolder type, Method replacement, ClassHierarchy hierarchy) {
        ValueType[] parameters =
                Arrays.stream(replacement.getParameterTypes())
                        .map(ValueType::parse)
                        .toArray(ValueType[]::new);
        for (MethodHolder method : type.getMethods()) {
            int receivers = method.hasModifier(ElementModifier.STATIC) ? 0 : 1;
            if (method.getName().equals(replacement.getName())
                    && method.getResultType().equals(ValueType.parse(replacement.getReturnType()))
                    && parameters.length >= receivers
                    && Arrays.equals(
                            method.getParameterTypes(),
                            Arrays.copyOfRange(parameters, receivers, parameters.length))) {
                ProgramEmitter code = Bodies.rewrite(method, hierarchy);
                ValueEmitter[] arguments = new ValueEmitter[parameters.length];
                Arrays.setAll(arguments, i -> code.var(i + 1 - receivers, parameters[i]));
                String owner = replacement.getDeclaringClass().getName();
                if (replacement.getReturnType() == void.class) {
                    code.invoke(owner, method.getName(), arguments).exit();
                } else {
                    code.invoke(
                                    owner,
                                    method.getName(),
                                    ValueType.parse(replacement.getReturnType()),
                                    arguments)
                            .returnValue();
                }
                return;
            }
        }
        throw new IllegalStateException(
                "the class library has no method for " + replacement + ". " + Problems.aboutJdk());
    }
}
