package conformance;

import java.util.*;
import java.util.regex.*;

/** Lets a test go on after another wording of an error, so that its later assertions are heard. It does not pass. */
public final class Wording {
    private static final String SENTENCE = "(?s)\\S+( \\S+){3,}";
    private static final String NUMBER = "-?\\d+";
    private static final String MESSAGE_FIELD = "(errorMessage|statusDetail)=(null|'.*?'(?=, \\w+=|\\)))";
    /** A number, or a name with dots or hyphens, such as that of a setting, an exception or a member. */
    private static final Pattern FACT = Pattern.compile("\\w+([.-]\\w+)+|\\d+");

    /** Called when assertEquals is about to fail. */
    public static boolean excuses(Object expected, Object actual) {
        String expectedText = String.valueOf(expected);
        String actualText = String.valueOf(actual);
        boolean areSentences = expected instanceof String && expectedText.matches(SENTENCE) && actualText.contains(" ");
        boolean isOnlyWording = (areSentences || differOnlyInMessages(expectedText, actualText))
            && !differOnlyInNumbers(expectedText, actualText);

        if (isOnlyWording) Attempt.current.otherWording = expectedText + " / " + actualText;
        return isOnlyWording;
    }

    /** Called when a message does not contain the expected string. It must still state every fact of that sentence. */
    public static boolean excusesMessage(Object expected, String message) {
        boolean isOnlyWording = expected instanceof String sentence
            && sentence.strip().matches(SENTENCE)
            && facts(message).containsAll(facts(sentence));

        if (isOnlyWording) Attempt.current.otherWording = expected + " / " + message;
        return isOnlyWording;
    }

    private static List<String> facts(String text) {
        return FACT.matcher(text).results().map(MatchResult::group).toList();
    }

    /** The same sentence with another number is a wrong value. */
    private static boolean differOnlyInNumbers(String expected, String actual) {
        return expected.replaceAll(NUMBER, "0").equals(actual.replaceAll(NUMBER, "0"));
    }

    private static boolean differOnlyInMessages(String expected, String actual) {
        return !expected.equals(actual)
            && expected.replaceAll(MESSAGE_FIELD, "").equals(actual.replaceAll(MESSAGE_FIELD, ""));
    }
}
