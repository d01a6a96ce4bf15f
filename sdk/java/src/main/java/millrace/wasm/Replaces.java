package millrace.wasm;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a static method that takes the place of another class's method with the same name and
 * parameters. For an instance method, the receiver comes first.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface Replaces {
    /** The name of the class. */
    String value();

    /** Whether the class lacks the method. It is static unless the class is the first parameter. */
    boolean isMissing() default false;
}
