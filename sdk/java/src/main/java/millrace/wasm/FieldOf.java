package millrace.wasm;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a native method that stands for a field with the same name, which Java would hide. Its
 * first parameter is the object. With a second, it sets the field. Only its own class can call it.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface FieldOf {
    /** The name of the class that declares the field. */
    String value();
}
